// What is said of SQL without compiling it.
#include "exec/sandbox/sql_outline.h"

#include <gtest/gtest.h>

#include "base/sqlite.h"

namespace exec {
namespace {

TEST(SqlOutline, Outline_HasNoValuesAndNoComments) {
  EXPECT_EQ(outline_of("\n SELECT a1, 'it''s', x'ff', 0x1f /* secret */ FROM \"t\n1\" -- secret"),
            "SELECT a1, ?, x?, ? FROM \"t 1\" ");
  EXPECT_EQ(outline_of("SELECT 'without an end"), "SELECT ?");
  EXPECT_EQ(outline_of(std::string(5000, 'a')), std::string(100, 'a'));
}

TEST(SqlOutline, DoubleQuotes_AreHiddenWhereValuesStand) {
  EXPECT_EQ(outline_of(R"(INSERT INTO "t"("a") VALUES ("x", f("y""z")), ("w") RETURNING "id")"),
            R"(INSERT INTO "t"("a") VALUES (?, f(?)), (?) RETURNING "id")");
  EXPECT_EQ(outline_of(R"(UPDATE "t" SET "a" = "x""y", "b" = f("z") WHERE "t"."c" = "u"."c" AND "d" IN ("v");)"),
            R"(UPDATE "t" SET "a" = ?, "b" = f(?) WHERE "t"."c" = "u"."c" AND "d" IN (?);)");
}

TEST(SqlOutline, Count_IgnoresWhatIsQuotedOrEmpty) {
  EXPECT_EQ(count_statements(";"), 1u);
  EXPECT_EQ(count_statements("SELECT ';', \";\", [;], `;` /* ; */;; -- ; x"), 1u);
  EXPECT_EQ(count_statements("SELECT 1;SELECT 2; SELECT 3"), 3u);
}

TEST(SqlOutline, Verb_SkipsCommentsAndEndsWithTheStatement) {
  EXPECT_EQ(verb_of("; -- BEGIN\n rollback/* x */\tTo\n\"a b\" more"), Verb::kRollbackTo);
  EXPECT_EQ(verb_of("ROLLBACK TRANSACTION a TO b"), Verb::kRollbackTo);
  EXPECT_EQ(verb_of("ROLLBACK; TO"), Verb::kRollback);
  EXPECT_EQ(verb_of("begin; readonly"), Verb::kBegin);
  EXPECT_EQ(verb_of("begin transaction readonly"), Verb::kBeginReadOnly);
  EXPECT_EQ(verb_of("BEGIN/**/immediate"), Verb::kBeginWriting);
  EXPECT_EQ(verb_of("pragma main.index_list(t)"), Verb::kDescribe);
  EXPECT_EQ(verb_of("PRAGMA foreign_keys"), Verb::kOther);
  EXPECT_EQ(verb_of("/* nothing"), Verb::kOther);
}

TEST(SqlOutline, DumpPragma_IsSkippedInEverySpelling) {
  EXPECT_EQ(without_dump_pragma("-- a dump\npragma foreign_keys = off;BEGIN;"), "BEGIN;");
  EXPECT_EQ(without_dump_pragma("PRAGMA foreign_keys;"), "PRAGMA foreign_keys;");
}

// SQLite is the judge, for all short texts of the characters that matter.
TEST(SqlOutline, Blank_AsSqliteSeesIt) {
  sqlite3* db = nullptr;
  ASSERT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
  const std::string letters = " \v\n\x01;-/*";
  for (std::size_t number = 0; number < 1U << 15; ++number) {
    std::string sql;
    for (std::size_t rest = number; rest > 0; rest /= letters.size()) sql += letters[rest % letters.size()];
    sqlite3_stmt* statement = nullptr;
    const bool nothing =
        sqlite3_prepare_v2(db, sql.c_str(), -1, &statement, nullptr) == SQLITE_OK && statement == nullptr;
    ASSERT_EQ(is_blank(sql), nothing) << testing::PrintToString(sql);
  }
  sqlite3_close(db);
}

TEST(SqlOutline, TransactionControl_IsFoundOnlyWhereAStatementBegins) {
  EXPECT_TRUE(has_transaction_control("/**/begin"));
  EXPECT_TRUE(has_transaction_control("DELETE FROM t; -- x\n Release a"));
  EXPECT_FALSE(has_transaction_control("INSERT OR ROLLBACK INTO t VALUES ('; COMMIT') /* ; BEGIN */"));
  EXPECT_FALSE(has_transaction_control("CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT RAISE(ROLLBACK, 'x'); END"));
}

TEST(SqlOutline, Effect_IsReadsForNoWayToWrite) {
  for (const char* const sql : {"", "with c as (select 'into') select replace(a, 1, 2) from c; VALUES (1)",
                                "BEGIN; ROLLBACK", "SELECT hql_cache_get(1, 2) FROM hql_databases",
                                "PRAGMA main.integrity_check", "SELECT :update, @into, $delete"})
    EXPECT_EQ(effect_of(sql), SqlEffect::kReads) << sql;
  for (const char* const sql : {"COMMIT", "BEGIN; SELECT 1; END; SELECT 2", "RELEASE s"})
    EXPECT_EQ(effect_of(sql), SqlEffect::kCommits) << sql;
  for (const char* const sql : {"SELECT [hql_notify] /**/ (1, 2)", "SELECT optimize(f) FROM f; COMMIT",
                                "PRAGMA user_version = 1", "CREATE TEMP TABLE t(a)", "EXPLAIN DELETE FROM t"})
    EXPECT_EQ(effect_of(sql), SqlEffect::kUnknown) << sql;
  for (const char* const sql :
       {"SELECT 1; DROP TABLE t", "WITH c AS (SELECT 1) REPLACE INTO t SELECT 1", "WITH c AS (SELECT 1) delete FROM t",
        "WITH c AS (SELECT 1) UPDATE t SET a = optimize(1)", "SELECT hql_notify(1, 2)",
        "EXPLAIN SELECT 1; DELETE FROM t", "VACUUM"})
    EXPECT_EQ(effect_of(sql), SqlEffect::kWrites) << sql;
}

TEST(SqlOutline, Checks_AreFoundInEverySpelling) {
  const char* const sql =
      "; /**/\xef\xbb\xbf"
      "alter TABLE t ADD c text(1) \xef\xbb\xbf"
      "cHeCk(one/**/(1) + \"two\" (2) + $a(') + [Three]())";
  EXPECT_EQ(verb_of(sql), Verb::kAlter);
  EXPECT_EQ(verb_of("ALTERS"), Verb::kOther);
  EXPECT_EQ(calls_in_checks(sql), (std::vector<std::string>{"check", "one", "two", "a", "three"}));
  EXPECT_TRUE(calls_in_checks("CREATE TABLE hql_migrations(checksum, hql_note TEXT)").empty());
}

}  // namespace
}  // namespace exec
