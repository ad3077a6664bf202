// Which statements are blind. The suite's name starts with Shim, so that other_sqlite.py runs it with the oldest SQLite too.
#include "vfs/shim/blind_insert.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "base/sqlite_handle.h"

namespace vfs {
namespace {

using enum Blindness;

int run(const base::Connection& db, const std::string& sql) {
  return sqlite3_exec(db.get(), sql.c_str(), nullptr, nullptr, nullptr);
}

// Null if SQLite refuses the schema.
base::Connection open_with(const std::string& schema) {
  sqlite3* raw = nullptr;
  sqlite3_open_v2(":memory:", &raw, SQLITE_OPEN_READWRITE, nullptr);
  base::Connection db(raw);
  sqlite3_extended_result_codes(raw, 1);
  if (run(db, schema) != SQLITE_OK) db.reset();
  return db;
}

std::string value_of(const base::Connection& db, const std::string& sql) {
  const base::Compiled row = base::compile(db.get(), sql.c_str());
  EXPECT_EQ(sqlite3_step(row.get()), SQLITE_ROW) << sql << ": " << sqlite3_errmsg(db.get());
  return base::column_text(row.get(), 0);
}

struct Case {
  std::string schema;
  std::string sql;
  Blindness expected;
};

// Each statement is valid, so that kNone does not stem from a typing error.
void expect(const std::vector<Case>& cases, bool foreign_keys = true) {
  for (const Case& one : cases) {
    SCOPED_TRACE(one.schema + " | " + one.sql);
    const base::Connection db = open_with(one.schema);
    ASSERT_NE(db, nullptr);
    EXPECT_EQ(blindness_of(db.get(), one.sql.c_str(), foreign_keys), one.expected);
    EXPECT_NE(base::compile(db.get(), one.sql.c_str()), nullptr) << sqlite3_errmsg(db.get());
  }
}

const std::string kPlain = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b);";
const std::string kCounted = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a, b);";
const std::string kUnique = "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, b);";
const std::string kKeyed = "CREATE TABLE t(a PRIMARY KEY, b) WITHOUT ROWID;";
const std::string kOne = "INSERT INTO t(a, b) VALUES(?, ?)";
const std::string kMany = "INSERT INTO t(a, b) VALUES(?, ?), (1, 'x'), (-2.5, ?)";

std::string table_with(const std::string& more) {
  return "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b, " + more + ");";
}

TEST(ShimBlindInsert, NoRowIsRead_Whole) {
  std::vector<std::string> schemas = {
      kPlain,
      kCounted,
      "CREATE TABLE t(a TEXT NOT NULL, b REAL)",
      table_with("d NOT NULL ON CONFLICT REPLACE DEFAULT (1 + 2), e DEFAULT 1.5"),
      table_with("CHECK(a IN (1, 2, 3, 4) AND b NOT IN ('x', 'y', 'z')), CHECK(b BETWEEN 1 AND 9)"),
      table_with("CHECK((a, b) > (0, 0) AND a IS NOT TRUE)"),
      table_with("c AS (a * 2) STORED, d TEXT AS (CASE WHEN a > b THEN b ELSE -a END) NOT NULL"),
      kCounted + "CREATE INDEX i ON t(a, b DESC); CREATE INDEX j ON t(b, id)",
      kPlain + "CREATE INDEX i ON t(a + 1) WHERE b IS NOT NULL",
      kPlain + "CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT 1; END",
  };
  if (sqlite3_libversion_number() >= 3037000)
    schemas.emplace_back("CREATE TABLE t(id INTEGER PRIMARY KEY, a INT, b TEXT) STRICT");
  for (const std::string& schema : schemas) expect({{schema, kOne, kWhole}, {schema, kMany, kWhole}});
  expect({
      {kPlain, "INSERT INTO t DEFAULT VALUES", kWhole},
      {kPlain, "INSERT INTO t VALUES(NULL, :a, @b)", kWhole},
      {kCounted, "INSERT INTO main.t VALUES(NULL, x'00', 12345678901)", kWhole},
      {"CREATE TABLE t(a, b)", "INSERT INTO t VALUES(1, 2), (3, 4)", kWhole},
      {kPlain, "INSERT INTO t(a, b) VALUES(coalesce(?, 1) || 'x', CAST(? AS INT) % 7)", kWhole},
      {kPlain, "INSERT INTO t(a, b) VALUES((SELECT 1), ? = 2)", kWhole},
      {kPlain, " /* a */ -- b\n\tinsert into t(a) values(1); -- c", kWhole},
  });
}

TEST(ShimBlindInsert, UniquenessIsChecked_ButForKeys) {
  for (const std::string& schema :
       {kUnique, kKeyed, kKeyed + "CREATE UNIQUE INDEX i ON t(b)", std::string("CREATE TABLE t(a TEXT PRIMARY KEY, b)"),
        kCounted + "CREATE UNIQUE INDEX i ON t(-a) WHERE b > 0"}) {
    expect({{schema, kOne, kButForKeys},
            {schema, kMany, kButForKeys},
            {schema, "INSERT OR IGNORE INTO t(a, b) VALUES(?, ?)", kButForKeys},
            {schema, kOne + " ON CONFLICT DO NOTHING", kButForKeys}});  // the same program as OR IGNORE
  }
}

TEST(ShimBlindInsert, RowsAreRead_None) {
  const std::string other = "CREATE TABLE s(id INTEGER PRIMARY KEY, a, b); CREATE INDEX i ON s(a);";
  expect({
      {kPlain, "INSERT INTO t VALUES(7, 1, 2)", kNone},
      {kPlain, "INSERT INTO t VALUES(?, 1, 2)", kNone},
      {kPlain, "INSERT OR REPLACE INTO t VALUES(7, 1, 2)", kNone},
      {kCounted, "INSERT INTO t(rowid) VALUES(NULL), (7)", kNone},
      {kPlain, "INSERT INTO t(a) VALUES((SELECT count(*) FROM t))", kNone},
      {kPlain + other, "INSERT INTO t(a) VALUES(? IN (SELECT a FROM s))", kNone},
      {kPlain + other, "INSERT INTO t SELECT * FROM s", kNone},
      {kCounted, "INSERT INTO t(a) VALUES((SELECT seq FROM sqlite_sequence WHERE name = 't'))", kNone},
      {kUnique, kOne + " ON CONFLICT(a) DO UPDATE SET b = excluded.b", kNone},
      {kKeyed, kOne + " ON CONFLICT(a) DO UPDATE SET b = b + 1", kNone},
      {kUnique, "INSERT OR REPLACE INTO t(a) VALUES(1)", kNone},
      {kUnique, "REPLACE INTO t(a) VALUES(1)", kNone},
      {table_with("UNIQUE(a) ON CONFLICT REPLACE"), kOne, kNone},
      {kPlain, kOne + " RETURNING a", kNone},
      {kPlain + "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END", kOne, kNone},
      {other + "CREATE VIEW t AS SELECT a, b FROM s; CREATE TRIGGER r INSTEAD OF INSERT ON t BEGIN SELECT 1; END", kOne,
       kNone},
      {"CREATE VIRTUAL TABLE t USING fts5(a, b)", kOne, kNone},
      {kPlain, "INSERT INTO t(a) SELECT name FROM pragma_table_info('t')", kNone},
      {kPlain, "INSERT INTO t(a) VALUES(rtreecheck('r'))", kNone},
      {"CREATE TEMP TABLE t(a, b)", kOne, kNone},
  });
}

TEST(ShimBlindInsert, NewRowidIsUsed_None) {
  for (const char* use : {"id", "id + 1", "-id", "abs(id)", "max(a, id)", "coalesce(a, id)", "id > 3", "a < id",
                          "id IN (1, 2, 3)", "a IN (1, 2, id)", "(a, id) = (1, 2)", "CAST(id AS TEXT)", "id || ''",
                          "CASE id WHEN 1 THEN 2 END", "NOT id", "a BETWEEN 1 AND id"}) {
    const std::string expression = std::string("(") + use + ")";
    expect({{table_with("CHECK" + expression), kOne, kNone},
            {table_with("c AS " + expression + " STORED"), kMany, kNone},
            {kCounted + "CREATE INDEX i ON t(a) WHERE " + expression, kOne, kNone},
            {kPlain + "CREATE INDEX i ON t(b + " + expression + ")", kOne, kNone}});
  }
  expect({{table_with("UNIQUE(a, id)"), kOne, kNone},
          {kPlain, "INSERT INTO t(a) VALUES(1), (last_insert_rowid())", kNone}});
}

TEST(ShimBlindInsert, ForeignKeys_CountOnlyWhenEnforced) {
  const std::string child = "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE t(a REFERENCES p, b)";
  const std::string parent = kPlain + "CREATE TABLE c(a REFERENCES t DEFERRABLE INITIALLY DEFERRED)";
  expect({{child, kOne, kNone}, {parent, kOne, kNone}, {kPlain + "CREATE TABLE c(a REFERENCES t)", kOne, kWhole}},
         true);
  expect({{child, kOne, kWhole}, {"PRAGMA foreign_keys = 1;" + parent, kOne, kWhole}}, false);
}

// The host can replace each function and each collation.
TEST(ShimBlindInsert, CodeOfTheHostCouldRun_None) {
  expect({
      {kPlain, "INSERT INTO t(a) VALUES(lower(?))", kNone},
      {kPlain, "INSERT INTO t(a) VALUES(? LIKE 'a%')", kNone},
      {kPlain, "INSERT INTO t(a) VALUES(? < ? COLLATE NOCASE)", kNone},
      {table_with("c DEFAULT CURRENT_TIMESTAMP"), kOne, kNone},
      {table_with("CHECK(length(b) < 9)"), kOne, kNone},
      {table_with("CHECK(b COLLATE RTRIM IN ('x', 'y', 'z'))"), kOne, kNone},
      {kPlain + "CREATE INDEX i ON t(lower(a))", kOne, kNone},
      {kPlain + "CREATE INDEX i ON t(a, b COLLATE NOCASE DESC)", kOne, kNone},
  });
}

TEST(ShimBlindInsert, AnythingButOneInsert_NoneAndNoEffect) {
  const base::Connection db = open_with(kPlain);
  const std::string pragma = "PRAGMA recursive_triggers = 1";
  for (const std::string& sql : std::vector<std::string>{
           "", "--", "/*", "/* INSERT", "INSERT", "INSERT INTO missing VALUES(1)", "INSERT INTO t(a) VALUES(unknown())",
           "SELECT 1", "DELETE FROM t", "UPDATE t SET a = 1", "EXPLAIN " + kOne, kOne + ";" + kOne, pragma,
           "/*/ INSERT */" + pragma, "-- INSERT\n" + pragma, kOne + ";" + pragma,
           "INSERT INTO t(a) VALUES('" + std::string(100'000, 'x') + "')"}) {
    EXPECT_EQ(blindness_of(db.get(), sql.c_str(), true), kNone) << sql.substr(0, 80);
  }
  EXPECT_EQ(blindness_of(db.get(), nullptr, true), kNone);
  EXPECT_EQ(blindness_of(db.get(), "INSERT INTO t(a) VALUES(1)", true), kWhole);
  EXPECT_EQ(value_of(db, "PRAGMA recursive_triggers"), "0");
  EXPECT_EQ(value_of(db, "PRAGMA foreign_keys"), "0");
  EXPECT_EQ(value_of(db, "SELECT count(*) FROM t"), "0");
}

// Random schemas and statements, about half of them blind.
class Generator {
 public:
  explicit Generator(std::uint32_t seed) : random_(seed) {}

  std::string schema() {
    const std::vector<std::string> names = {"a", "b", "a", "b", "1", "2", "3", "'x'", "NULL", "id"};
    std::string sql =
        "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE t(id INTEGER PRIMARY KEY" + pick({"", " AUTOINCREMENT"});
    sql += ", a " + pick({"", "", "INT", "TEXT", "NOT NULL", "UNIQUE", "REFERENCES p"});
    sql += ", b " + pick({"", "REAL", "DEFAULT 2", "NOT NULL ON CONFLICT IGNORE DEFAULT 1"});
    sql += ", c " + (one_in(2) ? "AS (" + expression(names, 2) + ")" + pick({"", " STORED", " NOT NULL"}) : "");
    sql += one_in(2) ? ", CHECK(" + expression(names, 2) + "));" : ");";
    if (one_in(2)) {
      sql += "CREATE " + pick({"", "", "UNIQUE"}) + " INDEX i ON t(b, ";
      sql += expression(names, 1) + ")";
      sql += one_in(2) ? " WHERE " + expression(names, 1) + ";" : ";";
    }
    if (one_in(12))
      sql += "CREATE TRIGGER r BEFORE INSERT ON t WHEN (SELECT count(*) FROM p) BEGIN SELECT RAISE(IGNORE); END;";
    return sql;
  }

  std::string statement() {
    std::vector<std::string> values = {"1", "2", "3", "4", "'x'", "NULL", "2.5"};
    if (one_in(4))
      values.push_back(pick({"(SELECT count(*) FROM t)", "(SELECT max(id) FROM p)", "last_insert_rowid()"}));
    const bool with_id = one_in(4);
    std::string sql = "INSERT " + pick({"", "", "OR IGNORE", "OR REPLACE", "OR FAIL"}) + " INTO t(" +
                      (with_id ? "id, " : "") + "a, b) VALUES";
    for (bool more = true; more;) {
      sql += "(" + (with_id ? pick({"NULL, ", "NULL, ", "2, "}) : "");
      sql += expression(values, 1) + ", ";
      sql += expression(values, 1) + ")";
      more = one_in(3);
      if (more) sql += ", ";
    }
    return sql + (one_in(8) ? pick({" ON CONFLICT DO NOTHING", " ON CONFLICT DO UPDATE SET b = 4"}) : "");
  }

 private:
  bool one_in(unsigned count) { return random_() % count == 0; }
  std::string pick(const std::vector<std::string>& choices) { return choices[random_() % choices.size()]; }
  std::string expression(const std::vector<std::string>& leaves, int depth) {
    if (depth == 0 || one_in(3)) return pick(leaves);
    std::string text;
    for (const char letter : pick({"(# + #)", "(# < #)", "(# IS #)", "(# || #)", "(# OR #)", "(NOT #)", "(# % 2)",
                                   "max(#, #)", "coalesce(#, #)", "(# IN (1, 2, 3))", "(# IN (#, 1, 2))",
                                   "((#, #) < (2, 2))", "iif(#, #, #)", "CAST(# AS TEXT)"})) {
      text += letter == '#' ? expression(leaves, depth - 1) : std::string(1, letter);
    }
    return text;
  }

  std::mt19937 random_;
};

// What the caller of `sql` can see: the result, and the new rows without their rowids.
std::string outcome_of(const base::Connection& db, const std::string& sql) {
  const std::string last = value_of(db, "SELECT coalesce(max(id), 0) FROM t");
  std::string outcome = std::to_string(run(db, "PRAGMA foreign_keys = 1;" + sql));
  outcome += std::string(" ") + sqlite3_errmsg(db.get());
  outcome += " " + std::to_string(sqlite3_changes(db.get())) + " ";
  return outcome +
         value_of(db,
                  "SELECT group_concat(quote(a) || ',' || quote(b) || ',' || quote(c), ';') FROM t WHERE id > " + last);
}

TEST(ShimBlindInsert, WholeOnOtherRows_SameOutcome) {
  int whole = 0;
  int different = 0;
  for (std::uint32_t seed = 1; seed <= 1500; ++seed) {
    Generator generator(seed);
    const std::string schema = generator.schema();
    const std::string sql = generator.statement();
    const base::Connection empty = open_with(schema);
    if (empty == nullptr) continue;
    const base::Connection filled = open_with(schema);
    ASSERT_EQ(run(filled,
                  "PRAGMA ignore_check_constraints = 1; INSERT OR IGNORE INTO t(id, a, b) VALUES(1, 1, 1), (2, 2, 3), "
                  "(3, 'x', 2), (6, 3, 4);"
                  "PRAGMA ignore_check_constraints = 0; INSERT INTO p VALUES(1), (2), (3); DELETE FROM p WHERE 0"),
              SQLITE_OK);
    const bool is_whole = blindness_of(empty.get(), sql.c_str(), true) == kWhole;
    const std::string on_empty = outcome_of(empty, sql);
    const std::string on_filled = outcome_of(filled, sql);
    if (is_whole) {
      ASSERT_EQ(on_empty, on_filled) << "seed " << seed << ": " << schema << " " << sql;
    }
    whole += is_whole ? 1 : 0;
    different += on_empty != on_filled ? 1 : 0;
  }
  // The generator makes both kinds.
  EXPECT_GT(whole, 200);
  EXPECT_GT(different, 100);
}

}  // namespace
}  // namespace vfs
