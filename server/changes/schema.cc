// See schema.h.
#include "server/changes/schema.h"

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <set>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/sqlite.h"
#include "base/sqlite_handle.h"
#include "base/text/ascii.h"
#include "base/text/percent.h"
#include "exec/connection.h"
#include "exec/rows.h"

namespace changes {
namespace {

using base::Code;
using base::Result;
using base::Status;

Result<base::Connection> open_plain(const std::string& uri) {
  return exec::open_connection(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, "unix", uri);
}

// Calls `each` for every row. The parameters of the statement are all `value`.
Status for_rows(sqlite3* db, const char* sql, const std::string& value,
                const std::function<void(sqlite3_stmt*)>& each) {
  const base::Compiled compiled = base::compile(db, sql);
  sqlite3_stmt* const statement = compiled.get();
  if (!compiled) return base::sqlite_error(db, sql);
  for (int i = 1; i <= sqlite3_bind_parameter_count(statement); ++i)
    sqlite3_bind_text(statement, i, value.c_str(), -1, SQLITE_TRANSIENT);
  int rc = SQLITE_OK;
  while ((rc = sqlite3_step(statement)) == SQLITE_ROW) each(statement);
  return rc == SQLITE_DONE ? base::ok() : Status(base::sqlite_error(db, sql));
}

// Affinity REAL: sqlite.org/datatype3.html, 3.1.
bool is_real(const std::string& declared) {
  const std::string type = base::upper_case(declared);
  const auto has = [&](const char* part) { return type.find(part) != std::string::npos; };
  if (has("INT") || has("CHAR") || has("CLOB") || has("TEXT") || has("BLOB")) return false;
  return has("REAL") || has("FLOA") || has("DOUB");
}

// What SQLite reads where a row has no value yet. ALTER TABLE accepts constants only; for anything else nobody asks.
base::Value default_value(const std::string& type, const std::string& text) {
  auto scratch = open_plain("file::memory:");
  if (!scratch) return {};
  sqlite3* const db = scratch->get();
  // Both texts are those of a client. A type may be any text, so it is quoted. By ALTER TABLE, no function of the default is ever called.
  const std::string column =
      "ALTER TABLE t ADD c " + (type.empty() ? "" : exec::quoted_name(type)) + " DEFAULT (" + text + "\n)";
  base::Value value;
  if (sqlite3_exec(db, "CREATE TABLE t AS SELECT 1", nullptr, nullptr, nullptr) != SQLITE_OK ||
      !for_rows(db, column.c_str(), "", [](sqlite3_stmt*) {}) ||
      !for_rows(db, "SELECT c FROM t", "", [&](sqlite3_stmt* row) { value = exec::value_at(row, 0); }))
    return {};
  return value;
}

// Tables in which FTS3 to 5 and R*Tree keep what they need.
constexpr std::array<std::string_view, 13> kShadowSuffixes{"_data",     "_idx",    "_content", "_docsize", "_config",
                                                           "_segments", "_segdir", "_stat",    "_node",    "_parent",
                                                           "_rowid",    "_vocab",  "_instance"};

bool is_shadow(const std::string& name, const std::set<std::string>& virtual_tables) {
  if (virtual_tables.empty()) return false;
  return std::any_of(kShadowSuffixes.begin(), kShadowSuffixes.end(), [&](std::string_view suffix) {
    return name.size() > suffix.size() && std::string_view(name).ends_with(suffix) &&
           virtual_tables.count(name.substr(0, name.size() - suffix.size())) != 0;
  });
}

// Fills in the columns of a table.
Status read_columns(sqlite3* db, const std::set<std::string>& indexes, Table& table) {
  std::vector<int> place;  // by the number that SQLite gives a column; -1: it is not stored
  std::vector<int> keys;
  std::string key_type;
  HQL_TRY(for_rows(db, "SELECT name, type, dflt_value, pk, hidden FROM pragma_table_xinfo(?)", table.name,
                   [&](sqlite3_stmt* row) {
                     constexpr int kComputedWhenRead = 2;
                     if (sqlite3_column_int(row, 4) == kComputedWhenRead) return place.push_back(-1);
                     place.push_back(static_cast<int>(table.columns.size()));
                     Column column{base::column_text(row, 0), is_real(base::column_text(row, 1)), {}};
                     if (sqlite3_column_type(row, 2) != SQLITE_NULL && sqlite3_column_int(row, 4) == 0)
                       column.absent = default_value(base::column_text(row, 1), base::column_text(row, 2));
                     if (sqlite3_column_int(row, 3) > 0) {
                       keys.push_back(place.back());
                       key_type = base::upper_case(base::column_text(row, 1));
                     }
                     table.columns.push_back(std::move(column));
                   }));
  std::string key_index;
  HQL_TRY(for_rows(db, "SELECT name FROM pragma_index_list(?) WHERE origin = 'pk'", table.name,
                   [&](sqlite3_stmt* row) { key_index = base::column_text(row, 0); }));
  if (!key_index.empty()) {
    // The primary key of a table WITHOUT ROWID is the table: no index of that name is in the schema.
    table.has_rowid = indexes.count(key_index) != 0;
  } else if (keys.size() == 1 && key_type == "INTEGER") {
    table.rowid_column = keys.front();
  }
  if (table.has_rowid) {
    for (int i = 0; i < static_cast<int>(table.columns.size()); ++i) table.stored.push_back(i);
    return {};
  }
  return for_rows(db, "SELECT cid, key FROM pragma_index_xinfo(?) ORDER BY seqno", key_index, [&](sqlite3_stmt* row) {
    const int column = sqlite3_column_int(row, 0);
    if (column < 0 || column >= static_cast<int>(place.size())) return;
    table.stored.push_back(place[static_cast<std::size_t>(column)]);
    if (sqlite3_column_int(row, 1) != 0) table.key_size = table.stored.size();
  });
}

}  // namespace

Result<Schema> load_schema(const std::string& path, const Schema& known) {
  if (base::sqlite_is_gone()) return base::make_error(Code::kStopped, "the program has taken SQLite down");
  HQL_ASSIGN(db, open_plain("file:" + base::encode_percent(path, "/") + "?immutable=1&mode=ro"));
  Schema schema;
  schema.tables.push_back({"sqlite_schema", "", 1, true, true, -1, 0, {}, {}});
  std::set<std::string> virtual_tables;
  std::set<std::string> automatic_indexes;
  HQL_TRY(for_rows(db.get(), "SELECT type, name, tbl_name, sql, rootpage FROM main.sqlite_master ORDER BY type, name",
                   "", [&](sqlite3_stmt* row) {
                     SchemaObject object{base::column_text(row, 0), base::column_text(row, 1),
                                         base::column_text(row, 2), base::column_text(row, 3)};
                     const auto root = static_cast<pages::PageNo>(sqlite3_column_int64(row, 4));
                     if (object.type == "table" && root == 0) virtual_tables.insert(object.name);
                     if (object.type == "index" && object.sql.empty()) automatic_indexes.insert(object.name);
                     if (object.type == "table" && root != 0) {
                       Table table;
                       table.name = object.name;
                       table.sql = object.sql;
                       table.root = root;
                       schema.tables.push_back(std::move(table));
                     }
                     if (!object.sql.empty()) schema.objects.push_back(std::move(object));
                   }));
  std::unordered_map<std::string_view, const Table*> examined;  // by their definitions, which have their names
  for (const Table& table : known.tables)
    if (!table.internal) examined[table.sql] = &table;
  for (Table& table : schema.tables) {
    if (table.internal) continue;
    table.internal = base::upper_case(table.name).starts_with("SQLITE_") || is_shadow(table.name, virtual_tables);
    if (table.internal) continue;
    if (const auto same = examined.find(table.sql); same != examined.end() && same->second->name == table.name) {
      const pages::PageNo root = table.root;
      table = *same->second;
      table.root = root;
    } else {
      HQL_TRY(read_columns(db.get(), automatic_indexes, table));
    }
  }
  const auto of_module = [&](const SchemaObject& object) {
    return base::upper_case(object.name).starts_with("SQLITE_") ||
           (object.type == "table" && is_shadow(object.name, virtual_tables));
  };
  schema.objects.erase(std::remove_if(schema.objects.begin(), schema.objects.end(), of_module), schema.objects.end());
  return schema;
}

}  // namespace changes
