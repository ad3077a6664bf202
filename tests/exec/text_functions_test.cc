// Our instr(), replace() and trim() beside SQLite's own (exec/sandbox/text_functions.h): the same results for any values, and an end.
#include "exec/sandbox/text_functions.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <string>
#include <vector>

#include "tests/support/scale.h"

namespace exec {
namespace {

struct Close {
  void operator()(sqlite3* db) const { sqlite3_close(db); }
};
using Database = std::unique_ptr<sqlite3, Close>;

Database open() {
  sqlite3* db = nullptr;
  EXPECT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
  return Database(db);
}

std::string value_of(sqlite3* db, const std::string& expression) {
  sqlite3_stmt* statement = nullptr;
  const std::string sql = "SELECT typeof(x) || ' ' || quote(x) FROM (SELECT " + expression + " AS x)";
  std::string out;
  if (sqlite3_prepare_v2(db, sql.c_str(), -1, &statement, nullptr) == SQLITE_OK &&
      sqlite3_step(statement) == SQLITE_ROW)
    out = reinterpret_cast<const char*>(sqlite3_column_text(statement, 0));
  else
    out = sqlite3_errmsg(db);
  sqlite3_finalize(statement);
  return out;
}

// Few different bytes, so that they meet: letters, halves of characters, a zero byte.
std::string random_value(std::mt19937& random, std::size_t size_max) {
  static constexpr const char* kPieces[] = {"61", "62", "c3a9", "c3", "a9", "e282ac", "82", "80", "00", "ff"};
  std::string hex;
  const std::size_t size = random() % (size_max + 1);
  const std::size_t kinds = 1 + random() % std::size(kPieces);
  for (std::size_t i = 0; i < size; ++i) hex += kPieces[random() % kinds];
  switch (random() % 12) {
    case 0:
      return "NULL";
    case 1:
      return std::to_string(static_cast<int>(random() % 2000) - 1000);
    case 2:
      return "1.5";
    case 3:
    case 4:
      return "x'" + hex + "'";
    default:
      return "CAST(x'" + hex + "' AS TEXT)";
  }
}

TEST(TextFunctions, AnyValues_GiveWhatSqliteGives) {
  const auto seed = test_support::choose_seed();
  SCOPED_TRACE(seed);
  std::mt19937 random(seed);
  const Database plain = open();
  const Database ours = open();
  replace_text_functions(
      ours.get(), [](void*) { return 0; }, nullptr);
  for (int round = 0; round < test_support::scaled(20'000, 1000); ++round) {
    const std::string one = random_value(random, 12);
    const std::string two = random_value(random, 3);
    const std::string pair = "(" + one + ", " + two;
    for (const std::string& expression :
         {"instr" + pair + ")", "trim" + pair + ")", "ltrim" + pair + ")", "rtrim" + pair + ")",
          "replace" + pair + ", " + random_value(random, 3) + ")"})
      ASSERT_EQ(value_of(ours.get(), expression), value_of(plain.get(), expression)) << expression;
  }
}

TEST(TextFunctions, LongValues_EndSoonOrWhenToldTo) {
  const Database db = open();
  replace_text_functions(
      db.get(), [](void*) { return 1; }, nullptr);
  const std::string all = "printf('%.*c', 20000000, 'a')";
  const std::string part = "printf('%.*c', 10000000, 'a') || 'b'";
  EXPECT_EQ(value_of(db.get(), "instr(" + all + ", " + part + ")"), "integer 0");
  EXPECT_EQ(value_of(db.get(), "length(replace(" + all + ", " + part + ", ''))"), "integer 20000000");
  EXPECT_EQ(value_of(db.get(), "trim(" + all + ", replace(hex(zeroblob(1000000)), '0', 'b'))"), "interrupted");
}

TEST(TextFunctions, ResultBeyondTheLimit_IsRefusedAsBySqlite) {
  const Database db = open();
  replace_text_functions(
      db.get(), [](void*) { return 0; }, nullptr);
  sqlite3_limit(db.get(), SQLITE_LIMIT_LENGTH, 1000);
  EXPECT_EQ(value_of(db.get(), "replace(printf('%.*c', 900, 'a'), 'a', 'bb')"), "string or blob too big");
}

TEST(TextFunctions, MayBeInIndexesAndGeneratedColumns) {
  const Database db = open();
  replace_text_functions(
      db.get(), [](void*) { return 0; }, nullptr);
  EXPECT_EQ(
      sqlite3_exec(db.get(),
                   "PRAGMA trusted_schema = OFF; CREATE TABLE t(a, b AS (instr(a, '@'))); INSERT INTO t VALUES ('x@y');"
                   "CREATE INDEX i ON t(replace(a, '@', ' '))",
                   nullptr, nullptr, nullptr),
      SQLITE_OK)
      << sqlite3_errmsg(db.get());
  EXPECT_EQ(value_of(db.get(), "(SELECT b FROM t WHERE replace(a, '@', ' ') = 'x y')"), "integer 2");
}

}  // namespace
}  // namespace exec
