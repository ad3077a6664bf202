// What a write can call. The names of the suites start with Shim, so that test_other_sqlite.py runs them with the oldest SQLite too.
#include "vfs/snapshot/call_finder.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "vfs/shim/sqlite_fields.h"

namespace vfs {
namespace {

using enum CallFinder::ForeignKeys;

int run_script(sqlite3* db, const std::string& sql) { return sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr); }

base::Connection open_memory() {
  sqlite3* db = nullptr;
  EXPECT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
  return base::Connection(db);
}

CallFinder finder_for(const std::string& schema) {
  base::Connection db = open_memory();
  EXPECT_EQ(run_script(db.get(), schema + "; PRAGMA schema_version = 77"), SQLITE_OK) << sqlite3_errmsg(db.get());
  CallFinder finder(std::move(db));
  EXPECT_FALSE(finder.load_schema(76));
  EXPECT_TRUE(finder.load_schema(77));
  return finder;
}

bool can_call(CallFinder& finder, const std::string& sql, const char* name, CallFinder::ForeignKeys keys = kOn) {
  const auto calls = finder.calls_of(sql.c_str(), keys);
  EXPECT_TRUE(calls) << sql;
  return calls && have_common_name(name_set({name}), *calls);
}

TEST(ShimCallFinder, NamesInOtherTablesOrInTexts_AreNoCalls) {
  CallFinder finder = finder_for(
      "CREATE TABLE log(id INTEGER PRIMARY KEY, sign, at DEFAULT CURRENT_TIMESTAMP); CREATE TABLE other(a CHECK "
      "(abs(a))); CREATE TABLE child(id REFERENCES log(id) ON DELETE SET NULL CHECK (hex(id) > ''));"
      "CREATE TRIGGER r AFTER UPDATE ON log BEGIN SELECT lower(1); END");
  const char* const insert = "/* upper( */ insert INTO log(sign) VALUES ('upper(1)'); -- upper(";
  for (const char* const name : {"log", "sign", "abs", "lower", "upper", "nocase"})
    EXPECT_FALSE(can_call(finder, insert, name)) << name;
  EXPECT_TRUE(can_call(finder, insert, "current_timestamp"));
  EXPECT_TRUE(can_call(finder, insert, "BINARY"));
  EXPECT_TRUE(can_call(finder, "DELETE FROM log", "hex", kOn));
  EXPECT_FALSE(can_call(finder, "DELETE FROM log", "hex", kOff));
}

TEST(ShimCallFinder, VirtualTablesAndOtherStatements_HaveNoAnswer) {
  CallFinder finder = finder_for(
      "CREATE TABLE t(a); CREATE VIRTUAL TABLE search USING fts5(a); CREATE VIEW found AS SELECT a FROM search;"
      "CREATE TRIGGER r AFTER UPDATE ON t BEGIN INSERT INTO search VALUES (new.a); END");
  for (const char* const sql :
       {"INSERT INTO search VALUES (1)", "UPDATE t SET a = 1", "INSERT INTO t SELECT * FROM found",
        "INSERT INTO t SELECT name FROM pragma_table_info('t')", "INSERT INTO t VALUES (unknown())",
        "DELETE FROM t WHERE a = 1 COLLATE unknown", "", "/* INSERT", "INSERT", "SELECT 1", "DROP TABLE t",
        "DELETE FROM t; DELETE FROM t", "-- INSERT\nPRAGMA recursive_triggers = 0"})
    EXPECT_FALSE(finder.calls_of(sql, kOn)) << sql;
  EXPECT_TRUE(finder.calls_of("INSERT INTO t VALUES (1)", kOn));
}

// Each # is a place for an expression on the column `a`.
constexpr const char* kSchemaWithPlaces =
    "CREATE TABLE t(id INTEGER PRIMARY KEY, a CHECK (# IS NOT 'no'), b AS (#)); CREATE INDEX i ON t(#) WHERE # IS NOT "
    "2;"
    "CREATE TABLE child(id REFERENCES t ON DELETE SET NULL ON UPDATE CASCADE, a, CHECK (id OR # IS NOT 'no'));"
    "CREATE TABLE \"s s\"(a, b AS (#)); CREATE TABLE audit(a CHECK (# IS NOT 'no')); CREATE TABLE copy(a, b);"
    "CREATE VIEW v AS SELECT # AS b FROM [s s]; CREATE VIEW w AS SELECT 1 FROM v NATURAL JOIN copy;"
    "CREATE TRIGGER d AFTER DELETE ON t BEGIN INSERT INTO audit SELECT # FROM copy; END;"
    "CREATE TRIGGER u AFTER UPDATE ON child WHEN (SELECT # FROM copy) BEGIN SELECT count(*) FROM w; END;"
    "CREATE TRIGGER n INSTEAD OF INSERT ON v BEGIN UPDATE t SET a = #; END;"
    "INSERT INTO t VALUES (1, 'a'); INSERT INTO child VALUES (1, 'a'); INSERT INTO `s s` VALUES ('a');"
    "INSERT INTO copy VALUES ('a', 'a')";
const char* const kWritesWithPlaces[] = {"INSERT INTO t(a) VALUES ('b')",
                                         "REPLACE INTO t VALUES (1, 'b')",
                                         "UPDATE t SET id = 2",
                                         "DELETE FROM t WHERE # IS NOT 2",
                                         "INSERT INTO t VALUES (1, 'b') ON CONFLICT DO UPDATE SET a = #",
                                         "INSERT INTO v VALUES (1)",
                                         "INSERT INTO copy SELECT * FROM 's s'",
                                         "INSERT INTO audit SELECT count(*) FROM w",
                                         "INSERT INTO audit SELECT 1 FROM copy JOIN [s s] USING (b)",
                                         "WITH c AS (SELECT # FROM copy) UPDATE copy SET b = (SELECT * FROM c)"};

// One place in eight gets `call`.
std::string with_calls(std::string_view text, const char* call, std::mt19937& random) {
  std::string filled;
  for (const char letter : text) filled += letter != '#' ? std::string(1, letter) : random() % 8 == 0 ? call : "a";
  return filled;
}

// SQLite judges: the program replaces the function or collation, and notes whether the statement calls it.
TEST(ShimCallFinder, RandomSchemas_EveryCallIsForeseen) {
  const std::pair<const char*, const char*> kinds[] = {{"lower", "LOWER /**/ (a)"},
                                                       {"ifnull", "\"ifnull\"(a, 1)"},
                                                       {"likely", "likely(a)"},
                                                       {"like", "(a NOT Like 'x')"},
                                                       {"nocase", "(a < 'x' COLLATE 'NoCase')"}};
  int called = 0;
  int excluded = 0;
  for (std::uint32_t seed = 1; seed <= 300; ++seed) {
    std::mt19937 random(seed);
    const auto [name, call] = kinds[random() % std::size(kinds)];
    const std::string schema = with_calls(kSchemaWithPlaces, call, random);
    const std::string sql = with_calls(kWritesWithPlaces[random() % std::size(kWritesWithPlaces)], call, random);
    const base::Connection db = open_memory();
    int calls = 0;
    const auto function = [](sqlite3_context* context, int, sqlite3_value**) {
      ++*static_cast<int*>(sqlite3_user_data(context));
      sqlite3_result_int(context, 1);
    };
    const auto collation = [](void* count, int, const void*, int, const void*) { return ++*static_cast<int*>(count); };
    sqlite3_create_function(db.get(), name, -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, &calls, function, nullptr, nullptr);
    sqlite3_create_collation(db.get(), name, SQLITE_UTF8, &calls, collation);
    ASSERT_EQ(run_script(db.get(), "PRAGMA foreign_keys = 1; PRAGMA recursive_triggers = 1;" + schema), SQLITE_OK);
    calls = 0;
    ASSERT_EQ(run_script(db.get(), sql), SQLITE_OK) << sql << ": " << sqlite3_errmsg(db.get());
    CallFinder finder = finder_for(schema);
    const bool foreseen = can_call(finder, sql, name);
    ASSERT_TRUE(foreseen || calls == 0) << "seed " << seed << ": " << schema << "; " << sql;
    called += calls > 0 ? 1 : 0;
    excluded += foreseen ? 0 : 1;
  }
  EXPECT_GT(called, 60);
  EXPECT_GT(excluded, 60);
}

TEST(ShimSqliteFields, AddedFunctions_AreThoseThatSqliteLists) {
  const SqliteFields* const fields = SqliteFields::of_host();
  ASSERT_NE(fields, nullptr);
  const base::Connection db = open_memory();
  const auto nothing = [](sqlite3_context*, int, sqlite3_value**) {};
  for (const char* const name : {"Mine", "upper"})
    ASSERT_EQ(sqlite3_create_function(db.get(), name, -1, SQLITE_UTF16, nullptr, nothing, nullptr, nullptr), SQLITE_OK);
  std::vector<std::string> listed;
  const base::Compiled row =
      base::compile(db.get(), "SELECT DISTINCT name FROM pragma_function_list WHERE NOT builtin");
  while (sqlite3_step(row.get()) == SQLITE_ROW) listed.push_back(base::column_text(row.get(), 0));
  EXPECT_EQ(name_set(fields->added_functions(db.get())), name_set({listed.begin(), listed.end()}));
  EXPECT_EQ(fields->function_count(db.get()), listed.size());
  EXPECT_TRUE(fields->added_collations(db.get()).empty());
}

}  // namespace
}  // namespace vfs
