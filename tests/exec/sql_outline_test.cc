// What is said of SQL without compiling it.
#include "exec/sql_outline.h"

#include <gtest/gtest.h>

namespace exec {
namespace {

TEST(SqlOutline, Outline_HasNoValuesAndNoComments) {
  EXPECT_EQ(outline_of("\n SELECT a1, 'it''s', x'ff', 0x1f /* secret */ FROM \"t\n1\" -- secret"),
            "SELECT a1, ?, x?, ? FROM \"t 1\" ");
  EXPECT_EQ(outline_of("SELECT 'without an end"), "SELECT ?");
  EXPECT_EQ(outline_of(std::string(5000, 'a')), std::string(100, 'a'));
}

TEST(SqlOutline, Count_IgnoresWhatIsQuotedOrEmpty) {
  EXPECT_EQ(count_statements(";"), 1u);
  EXPECT_EQ(count_statements("SELECT ';', \";\", [;], `;` /* ; */;; -- ; x"), 1u);
  EXPECT_EQ(count_statements("SELECT 1;SELECT 2; SELECT 3"), 3u);
}

TEST(SqlOutline, FirstWords_SkipCommentsAndEndWithTheStatement) {
  EXPECT_EQ(first_words("; -- BEGIN\n rollback/* x */\tTo\n\"a b\" more", 3), "ROLLBACK TO \"A B\"");
  EXPECT_EQ(first_words("begin; readonly", 4), "BEGIN");
  EXPECT_EQ(first_words("/* nothing", 1), "");
}

TEST(SqlOutline, TransactionControl_IsFoundOnlyWhereAStatementBegins) {
  EXPECT_TRUE(has_transaction_control("/**/begin"));
  EXPECT_TRUE(has_transaction_control("DELETE FROM t; -- x\n Release a"));
  EXPECT_FALSE(has_transaction_control("INSERT OR ROLLBACK INTO t VALUES ('; COMMIT') /* ; BEGIN */"));
  EXPECT_FALSE(has_transaction_control("CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT RAISE(ROLLBACK, 'x'); END"));
}

TEST(SqlOutline, Checks_AreFoundInEverySpelling) {
  const char* const sql =
      "; /**/\xef\xbb\xbf"
      "alter TABLE t ADD c text(1) \xef\xbb\xbf"
      "cHeCk(one/**/(1) + \"two\" (2) + $a(') + [Three]())";
  EXPECT_TRUE(begins_with_word(sql, "ALTER"));
  EXPECT_FALSE(begins_with_word("ALTERS", "ALTER"));
  EXPECT_EQ(calls_in_checks(sql), (std::vector<std::string>{"check", "one", "two", "a", "three"}));
  EXPECT_TRUE(calls_in_checks("CREATE TABLE hql_migrations(checksum, hql_note TEXT)").empty());
}

}  // namespace
}  // namespace exec
