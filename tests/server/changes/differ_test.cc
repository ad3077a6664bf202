// The differ against SQLite itself: random transactions on a real database, whose changes are applied to a copy. Each change must fit to the copy
// as it is, as what a trigger says would; and after every transaction the copy must be the database.
#include "server/changes/differ.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "base/os/posix_env.h"
#include "base/sqlite.h"
#include "exec/rows.h"
#include "tests/support/scale.h"

namespace changes {
namespace {

using base::Bytes;
using base::Value;

using Values = std::map<std::string, Value>;                  // by column
using Copy = std::map<std::string, std::map<Bytes, Values>>;  // by table and key

Bytes bytes_of(const Value& value) {
  base::Writer out;
  base::put_value(out, value);
  return out.take();
}

// A database file, and its pages before and after a transaction.
class World {
 public:
  explicit World(const std::string& pragmas) {
    std::string folder = "/tmp/hql-changes-XXXXXX";
    EXPECT_NE(::mkdtemp(folder.data()), nullptr);
    folder_ = folder;
    path_ = folder + "/copy %?#.db";  // every letter that means something in a URI
    EXPECT_EQ(sqlite3_open_v2(path_.c_str(), &db_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "unix"), SQLITE_OK);
    run(pragmas);
    run("CREATE TABLE first(x)");
    pages_ = read_pages();
    begin();
  }
  ~World() {
    sqlite3_close(db_);
    ::unlink(path_.c_str());
    ::rmdir(folder_.c_str());
  }
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // False: the statement failed, and did nothing.
  bool run(const std::string& sql) {
    char* why = nullptr;
    const bool done = sqlite3_exec(db_, sql.c_str(), nullptr, nullptr, &why) == SQLITE_OK;
    if (!done && std::string(why).find("UNIQUE") == std::string::npos) ADD_FAILURE() << sql << ": " << why;
    sqlite3_free(why);
    return done;
  }

  // Applies what the differ says about everything since the last call to the copy. Returns how many rows that were.
  std::size_t follow() {
    const std::vector<base::SharedBytes> before = std::exchange(pages_, read_pages());
    PageChanges changes;
    changes.count_after = static_cast<PageNo>(pages_.size());
    for (std::size_t i = 0; i < std::max(before.size(), pages_.size()); ++i)
      if (i >= before.size() || i >= pages_.size() || *before[i] != *pages_[i])
        changes.changed.push_back(static_cast<PageNo>(i + 1));
    changes.before = reader(before);
    changes.after = reader(pages_);
    const auto touches = differ_->touches_schema(changes);
    EXPECT_TRUE(touches) << touches.error().message;
    std::optional<Schema> schema;
    if (*touches) schema = load();
    altered_ = schema.has_value();
    if (schema) alter_copy(*schema);
    std::size_t rows = 0;
    const auto done = differ_->commit(changes, std::move(schema), [&](const RowChange& change) {
      ++rows;
      apply(change);
      return base::ok();
    });
    EXPECT_TRUE(done) << done.error().message;
    return rows;
  }

  void expect_equal() {
    for (const Table& table : differ_->schema().tables) {
      if (table.internal) continue;
      std::map<Bytes, Values> rows;
      std::string columns = table.has_rowid ? "rowid" : "0";
      for (const Column& column : table.columns) columns += ", \"" + column.name + "\"";
      sqlite3_stmt* statement = nullptr;
      const std::string sql = "SELECT " + columns + " FROM \"" + table.name + "\"";
      ASSERT_EQ(sqlite3_prepare_v2(db_, sql.c_str(), -1, &statement, nullptr), SQLITE_OK) << sqlite3_errmsg(db_);
      while (sqlite3_step(statement) == SQLITE_ROW) {
        Values values;
        for (std::size_t i = 0; i < table.columns.size(); ++i)
          values[table.columns[i].name] = exec::value_at(statement, static_cast<int>(i) + 1);
        rows[key_of(table, sqlite3_column_int64(statement, 0), values)] = values;
      }
      sqlite3_finalize(statement);
      EXPECT_EQ(copy_[table.name].size(), rows.size()) << table.name;
      EXPECT_TRUE(copy_[table.name] == rows) << table.name;
    }
  }
  [[nodiscard]] const Schema& schema() const { return differ_->schema(); }
  [[nodiscard]] const Copy& copy() const { return copy_; }

  void begin() {
    auto differ = Differ::begin(load(), static_cast<PageNo>(pages_.size()), reader(pages_));
    ASSERT_TRUE(differ) << differ.error().message;
    differ_ = std::move(*differ);
  }

 private:
  static ReadPage reader(const std::vector<base::SharedBytes>& pages) {
    return [&pages](PageNo page) -> base::Result<base::SharedBytes> {
      if (page == 0 || page > pages.size()) return bad_page(page, "is not there");
      return pages[page - 1];
    };
  }
  std::vector<base::SharedBytes> read_pages() {
    const auto all = base::read_file(base::posix_env(), path_, std::size_t{1} << 30);
    EXPECT_TRUE(all);
    const std::size_t size = load_be16(&(*all)[16]) == 1 ? 65536 : load_be16(&(*all)[16]);
    std::vector<base::SharedBytes> out;
    for (std::size_t at = 0; at < all->size(); at += size)
      out.push_back(base::share(base::copy_of(base::ByteView(*all).subspan(at, size))));
    return out;
  }
  Schema load() {
    auto schema = load_schema(path_);
    EXPECT_TRUE(schema) << schema.error().message;
    return *schema;
  }
  // A column that was added has its default also in rows that nobody has written since.
  void alter_copy(const Schema& schema) {
    std::erase_if(copy_, [&](const auto& each) {
      return std::none_of(schema.tables.begin(), schema.tables.end(),
                          [&](const Table& table) { return table.name == each.first; });
    });
    for (const Table& table : schema.tables) {
      for (auto& [key, values] : copy_[table.name]) {
        std::erase_if(values, [&](const auto& each) {
          return std::none_of(table.columns.begin(), table.columns.end(),
                              [&](const Column& column) { return column.name == each.first; });
        });
        for (const Column& column : table.columns) values.emplace(column.name, column.absent);
      }
    }
  }
  static Bytes key_of(const Table& table, std::int64_t rowid, const Values& values) {
    if (table.has_rowid) return bytes_of(rowid);
    Bytes key;
    for (std::size_t i = 0; i < table.key_size; ++i) {
      const Bytes part = bytes_of(values.at(table.columns[static_cast<std::size_t>(table.stored[i])].name));
      key.insert(key.end(), part.begin(), part.end());
    }
    return key;
  }
  static Values values_of(const Row& row) {
    Values out;
    for (std::size_t i = 0; i < row.values.size(); ++i) out[row.table->columns[i].name] = row.values[i];
    return out;
  }
  void apply(const RowChange& change) {
    const Row& any = change.after ? *change.after : *change.before;
    auto& rows = copy_[any.table->name];
    if (change.before) {
      const Values before = values_of(*change.before);
      const auto known = rows.find(key_of(*change.before->table, change.rowid.value_or(0), before));
      ASSERT_NE(known, rows.end()) << "a row of " << any.table->name << " changes that was not there";
      if (!altered_) {
        EXPECT_TRUE(known->second == before) << any.table->name;
      }
      rows.erase(known);
    }
    if (!change.after) return;
    const Values after = values_of(*change.after);
    if (change.before) {
      EXPECT_FALSE(values_of(*change.before) == after) << "nothing has changed in " << any.table->name;
    }
    EXPECT_TRUE(rows.emplace(key_of(*any.table, change.rowid.value_or(0), after), after).second) << any.table->name;
  }

  std::string folder_;
  std::string path_;
  sqlite3* db_ = nullptr;
  std::vector<base::SharedBytes> pages_;
  std::unique_ptr<Differ> differ_;
  Copy copy_;
  bool altered_ = false;  // the transaction that is being followed has changed the schema
};

class RandomSql {
 public:
  RandomSql(World& world, std::uint32_t seed) : world_(world), random_(seed) {}

  void transaction() {
    if (one_of(40) == 0) return static_cast<void>(world_.run("VACUUM"));
    world_.run("BEGIN");
    for (std::uint32_t count = 1 + one_of(8); count > 0; --count) statement();
    world_.run(one_of(12) == 0 ? "ROLLBACK" : "COMMIT");
  }

 private:
  std::uint32_t one_of(std::uint32_t count) { return static_cast<std::uint32_t>(random_() % count); }
  std::string number() { return std::to_string(one_of(600)); }
  std::string value() {
    switch (one_of(9)) {
      case 0:
        return "NULL";
      case 1:
        return std::to_string(one_of(3));
      case 2:
        return "-9223372036854775807 + " + number();
      case 3:
        return number() + ".5";
      case 4:
        return "randomblob(" + std::to_string(one_of(2) == 0 ? one_of(40) : one_of(6000)) + ")";
      case 5:
        return "char(228, 8364, 128512, " + std::to_string(65 + one_of(26)) + ")";
      default:
        return "hex(randomblob(" + std::to_string(one_of(2) == 0 ? one_of(10) : one_of(3000)) + "))";
    }
  }
  void statement() {
    const std::string tables[] = {"plain", "keyed", "words", "pairs"};
    const std::string& table = tables[one_of(4)];
    const bool pairs = table == "pairs";
    const std::string key = pairs ? "b" : "rowid";
    switch (one_of(24)) {
      case 0:
        return static_cast<void>(
            world_.run("DELETE FROM " + table + (one_of(4) == 0 ? "" : " WHERE " + key + " > " + number())));
      case 1:
      case 2:
      case 3:
        return static_cast<void>(
            world_.run("DELETE FROM " + table + " WHERE " + key + " % 50 = " + std::to_string(one_of(50))));
      case 4:
        return static_cast<void>(world_.run("UPDATE OR REPLACE " + table + " SET " + (pairs ? "b" : "id") + " = " +
                                            number() + " WHERE " + key + " = " + number()));
      case 5:  // as long as before: SQLite writes it in its place
        return static_cast<void>(world_.run("UPDATE " + table +
                                            " SET v = CASE typeof(v) WHEN 'blob' THEN randomblob(length(v)) WHEN "
                                            "'text' THEN replace(v, 'A', 'B') ELSE v END WHERE " +
                                            key + " % 20 = " + std::to_string(one_of(20))));
      case 6:
      case 7:
      case 8:
        return static_cast<void>(world_.run("UPDATE " + table + " SET v = " + value() + " WHERE " + key + " BETWEEN " +
                                            number() + " AND " + number()));
      case 9:
        return schema_change();
      default:
        return static_cast<void>(world_.run(
            "INSERT OR REPLACE INTO " + table + "(" + (pairs ? "a, b" : "id") + ", v) SELECT " +
            (pairs ? "value % 3, value" : "value") + ", " + value() + " FROM (WITH RECURSIVE n(value) AS (SELECT " +
            number() + " UNION ALL SELECT value + 1 FROM n LIMIT " +
            std::to_string(1 + one_of(one_of(5) == 0 ? 200 : 4)) + ") SELECT value FROM n)"));
    }
  }
  void schema_change() {
    const std::string number = std::to_string(++made_);
    switch (one_of(7)) {
      case 0:
        return static_cast<void>(world_.run("ALTER TABLE words ADD COLUMN extra" + number + " REAL DEFAULT 7"));
      case 1:
        return static_cast<void>(world_.run("CREATE TABLE t" + number + "(id INTEGER PRIMARY KEY, v); INSERT INTO t" +
                                            number + " SELECT id, v FROM plain"));
      case 2:
        return static_cast<void>(
            world_.run("DROP TABLE first; CREATE TABLE first(x, y UNIQUE); INSERT INTO first(x) VALUES (1), (2)"));
      case 3:
        return static_cast<void>(world_.run("CREATE TABLE new_plain(id INTEGER PRIMARY KEY, v, w" + number +
                                            "); INSERT INTO new_plain(id, v) SELECT id, v FROM plain; "
                                            "DROP TABLE plain; ALTER TABLE new_plain RENAME TO plain"));
      case 4:
        return static_cast<void>(world_.run("CREATE INDEX by_v" + number + " ON keyed(v)"));
      case 5:
        return static_cast<void>(world_.run("CREATE VIEW w" + number + " AS SELECT 1; PRAGMA incremental_vacuum"));
      default:
        return static_cast<void>(
            world_.run("ALTER TABLE first RENAME TO other; CREATE TABLE first(z); INSERT INTO first VALUES (" +
                       value() + "); DROP TABLE other"));
    }
  }

  World& world_;
  std::mt19937 random_;
  int made_ = 0;
};

TEST(Differ, RandomTransactions_TheCopyIsTheDatabase) {
  const char* const given = std::getenv("HQL_SEED");
  const std::uint32_t first = given != nullptr ? static_cast<std::uint32_t>(std::strtoul(given, nullptr, 10)) : 1;
  for (std::uint32_t seed = first; seed < first + (given != nullptr ? 1 : 6); ++seed) {
    SCOPED_TRACE("HQL_SEED=" + std::to_string(seed));
    const char* const sizes[] = {"512", "1024", "4096"};
    const char* const encodings[] = {"UTF-8", "UTF-16le", "UTF-16be"};
    World world(std::string("PRAGMA synchronous = off; PRAGMA journal_mode = memory; PRAGMA page_size = ") +
                sizes[seed % 3] + "; PRAGMA auto_vacuum = " + std::to_string(seed / 3 % 3) + "; PRAGMA encoding = '" +
                encodings[seed / 2 % 3] + "'");
    world.run(
        "CREATE TABLE plain(id INTEGER PRIMARY KEY, v); CREATE TABLE keyed(id INTEGER, v, u REAL AS (id * 2) STORED, w "
        "AS (id) VIRTUAL);"
        "CREATE TABLE words(id INTEGER PRIMARY KEY AUTOINCREMENT, v TEXT); CREATE TABLE pairs(v, b, a, PRIMARY KEY(a, "
        "b)) WITHOUT ROWID;"
        "CREATE VIRTUAL TABLE found USING fts5(text); INSERT INTO found VALUES ('hello');"
        "CREATE INDEX by_id ON plain(v)");
    world.follow();
    RandomSql random(world, seed);
    for (int i = 0; i < test_support::scaled(60) && !::testing::Test::HasFailure(); ++i) {
      SCOPED_TRACE("transaction " + std::to_string(i));
      random.transaction();
      world.follow();
      world.expect_equal();
      if (i % 50 == 49) world.begin();  // the map of the pages made anew is as good as the one that has followed
    }
    if (::testing::Test::HasFailure()) return;
  }
}

TEST(Differ, Vacuum_ChangesNoRow) {
  World world("PRAGMA page_size = 512");
  world.run("CREATE TABLE t(id INTEGER PRIMARY KEY, v); CREATE TABLE u(a, b, PRIMARY KEY(a)) WITHOUT ROWID");
  world.run(
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) INSERT INTO t SELECT i, "
      "hex(randomblob(i % 900)) FROM n");
  world.run("INSERT INTO u SELECT id, v FROM t; DELETE FROM t WHERE id % 3 = 0");
  EXPECT_EQ(world.follow(), 2000U - 666U + 2000U);
  world.run("VACUUM");
  EXPECT_EQ(world.follow(), 0U);
  world.expect_equal();
}

// btreeOverwriteCell() writes into the overflow pages alone.
TEST(Differ, RowOverwrittenInItsOverflowPages_IsSeen) {
  World world("PRAGMA page_size = 512");
  world.run("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (1, zeroblob(9000)), (2, zeroblob(9000))");
  EXPECT_EQ(world.follow(), 2U);
  world.run("UPDATE t SET v = CAST(zeroblob(8999) || x'01' AS BLOB) WHERE id = 2");
  EXPECT_EQ(world.follow(), 1U);
  world.expect_equal();
}

TEST(Differ, AddedColumn_HasItsDefaultAndChangesNoRow) {
  World world("");
  world.run("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t(v) VALUES ('a'), ('b')");
  EXPECT_EQ(world.follow(), 2U);
  world.run("ALTER TABLE t ADD COLUMN price REAL DEFAULT 5");
  EXPECT_EQ(world.follow(), 0U);
  world.run("UPDATE t SET v = 'c' WHERE id = 1");
  EXPECT_EQ(world.follow(), 1U);
  world.expect_equal();
  EXPECT_EQ(world.copy().at("t").begin()->second.at("price"), Value(5.0));
}

TEST(Differ, TypeOfAColumn_IsNotRunAsSql) {
  World world("");
  world.run("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t(v) VALUES ('a')");
  world.run("ALTER TABLE t ADD COLUMN c \"INT); INSERT INTO t VALUES (6); --\" DEFAULT '5'");
  EXPECT_EQ(world.follow(), 1U);
  EXPECT_EQ(world.copy().at("t").begin()->second.at("c"), Value(std::int64_t{5}));
}

TEST(Differ, TablesOfSqliteAndOfModules_AreLeftOut) {
  World world("");
  world.run(
      "CREATE VIRTUAL TABLE docs USING fts5(body); CREATE TABLE docs_archive(x); CREATE TABLE s(id INTEGER PRIMARY KEY "
      "AUTOINCREMENT)");
  world.follow();
  world.run(
      "INSERT INTO docs VALUES ('some words'); INSERT INTO docs_archive VALUES (1); INSERT INTO s DEFAULT VALUES; "
      "ANALYZE");
  EXPECT_EQ(world.follow(), 2U);
  for (const SchemaObject& object : world.schema().objects) EXPECT_EQ(object.name.find("docs_data"), std::string::npos);
}

}  // namespace
}  // namespace changes
