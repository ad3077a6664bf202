// See dump.h. A virtual table is its row of sqlite_master and the tables in which its module keeps the data. Only so do a contentless
// full-text index and its settings survive, and whoever loads the dump does not need the module.
#include "exec/transfer/sql/dump.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "exec/rows.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/transfer/report.h"
#include "exec/transfer/sql/sql_literal.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kRowsTogether = 200;
constexpr std::size_t kBytesTogether = std::size_t{64} << 10;

// A row of sqlite_master.
struct Object {
  std::string type;
  std::string name;
  std::string table;  // that it belongs to, in the letter case that its author has typed
  std::string sql;
  bool is_virtual = false;
};

bool is_same(const std::string& one, const std::string& other) {
  return sqlite3_stricmp(one.c_str(), other.c_str()) == 0;
}

bool has_table(const std::vector<Object>& objects, const std::string& name) {
  return std::any_of(objects.begin(), objects.end(),
                     [&](const Object& each) { return each.type == "table" && is_same(each.name, name); });
}

// Whether the module of `owner` keeps its data in that table. Of other modules than SQLite's own, only the beginning of the name is known.
bool is_part_of(const Object& owner, const std::string& table) {
  const int size = static_cast<int>(owner.name.size());
  if (!owner.is_virtual || sqlite3_strnicmp(table.c_str(), (owner.name + "_").c_str(), size + 1) != 0) return false;
  const auto uses = [&](const char* module) { return sqlite3_strlike(module, owner.sql.c_str(), 0) == 0; };
  if (!uses("% using fts%") && !uses("% using rtree%") && !uses("% using geopoly%")) return true;
  for (const char* const ending :
       {"config", "content", "data", "docsize", "idx", "segdir", "segments", "stat", "node", "parent", "rowid"})
    if (is_same(table.substr(owner.name.size() + 1), ending)) return true;
  return false;
}

// In the order of their creation, which is the order in which triggers fire.
base::Result<std::vector<Object>> objects_of(SqliteFile& file, const std::vector<std::string>& tables) {
  HQL_ASSIGN(
      rows,
      file.texts("SELECT type, name, tbl_name, sql, type = 'table' AND coalesce(rootpage, 0) = 0 FROM sqlite_master "
                 "WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY rowid"));
  std::vector<Object> objects;
  objects.reserve(rows.size());
  for (const auto& row : rows) objects.push_back({row[0], row[1], row[2], row[3], row[4] == "1"});
  std::vector<Object> chosen;
  for (const std::string& name : tables) {
    const auto found = std::find_if(objects.begin(), objects.end(), [&](const Object& each) {
      return (each.type == "table" || each.type == "view") && is_same(each.name, name);
    });
    if (found == objects.end()) return base::make_error(base::Code::kNotFound, "there is no table " + cited(name));
    chosen.push_back(*found);
  }
  std::erase_if(objects, [&](const Object& object) {
    return !chosen.empty() && std::none_of(chosen.begin(), chosen.end(), [&](const Object& each) {
      return is_same(object.table, each.name) || is_part_of(each, object.table);
    });
  });
  return objects;
}

// A statement of the schema may end inside a comment.
std::string ended(const std::string& sql) {
  for (const char* const end : {";", "\n;"})
    if (statement_size(sql + end) != std::string_view::npos) return sql + end + "\n";
  return sql + "*/;\n";
}

// The name under which the rowid can be written. "": there is none, or it is a column.
base::Result<std::string> rowid_of(SqliteFile& file, const std::string& table) {
  HQL_ASSIGN(free, file.texts("WITH c AS (SELECT * FROM pragma_table_xinfo(" + quoted_text(table) +
                              ")), "
                              "k AS (SELECT name FROM pragma_index_list(" +
                              quoted_text(table) +
                              ") WHERE origin = 'pk') "
                              "SELECT column1 FROM (VALUES ('rowid'), ('_rowid_'), ('oid')) "
                              "WHERE column1 NOT IN (SELECT lower(name) FROM c) AND (SELECT count(*) FROM c) < 2000 "
                              "AND (EXISTS (SELECT 1 FROM k) OR NOT EXISTS (SELECT 1 FROM c WHERE pk > 0))"));
  const bool has_one =
      !free.empty() && base::compile(file.db(), ("SELECT " + free[0][0] + " FROM " + quoted_name(table)).c_str());
  return has_one ? free[0][0] : "";
}

// Rowids are written from the first gap on: a full-text index or a program may refer to them.
base::Status write_rows(SqliteFile& file, const std::string& table, RowCount& all_rows, Output& out) {
  HQL_ASSIGN(names, file.texts("SELECT name FROM pragma_table_xinfo(" + quoted_text(table) + ") WHERE hidden = 0"));
  HQL_ASSIGN(rowid, rowid_of(file, table));
  std::string columns;
  for (const auto& name : names) columns.append(columns.empty() ? "" : ",").append(quoted_name(name[0]));
  const std::string with_rowid = rowid.empty() ? columns : columns + "," + rowid;
  const SqlLiterals literals(file.db());
  std::vector<Cell> cells;
  std::int64_t count = 0;
  std::size_t rows = 0;  // of the open statement, as `bytes`
  std::size_t bytes = 0;
  bool has_gap = false;
  HQL_TRY(file.each_row(
      "SELECT " + with_rowid + " FROM " + quoted_name(table) + (rowid.empty() ? "" : " ORDER BY " + rowid),
      [&](sqlite3_stmt* row) -> base::Status {
        HQL_TRY(all_rows.add());
        read_row(row, cells);
        const bool is_first_gap = !rowid.empty() && !has_gap && cells.back().integer != ++count;
        has_gap = has_gap || is_first_gap;
        if (rows > 0 && (is_first_gap || rows >= kRowsTogether || bytes + size_of(cells) > kBytesTogether)) {
          out.append(";\n");
          rows = bytes = 0;
        }
        out.append(rows++ > 0
                       ? ",\n("
                       : "INSERT INTO " + quoted_name(table) + "(" + (has_gap ? with_rowid : columns) + ") VALUES\n(");
        bytes += size_of(cells) + cells.size() * sizeof count;
        for (std::size_t i = 0; i < (has_gap ? cells.size() : names.size()); ++i)
          literals.append(out.append(i > 0 ? "," : ""), cells[i]);
        out.append(")");
        return out.status();
      }));
  if (rows > 0) out.append(";\n");
  return {};
}

// Calls `take` for the rows of a table of SQLite's own that are about `objects`, by their first column.
base::Status each_own_row(SqliteFile& file, const std::string& table, const char* columns,
                          const std::vector<Object>& objects,
                          const std::function<base::Status(const std::vector<Cell>&)>& take) {
  HQL_ASSIGN(found, number_of(file.db(), "SELECT count(*) FROM sqlite_master WHERE name = " + quoted_text(table)));
  if (found == 0) return {};
  std::vector<Cell> cells;
  return file.each_row("SELECT " + std::string(columns) + " FROM " + table, [&](sqlite3_stmt* row) {
    if (!has_table(objects, base::column_text(row, 0))) return base::ok();
    read_row(row, cells);
    return take(cells);
  });
}

// How far AUTOINCREMENT has counted. sqlite_sequence comes with the first table that counts.
base::Status write_counts(SqliteFile& file, const std::vector<Object>& objects, Output& out) {
  return each_own_row(file, "sqlite_sequence", "name, quote(name), quote(seq)", objects, [&](const auto& row) {
    out.append("DELETE FROM sqlite_sequence WHERE name = ").append(row[1].text).append(";\n");
    out.append("INSERT INTO sqlite_sequence VALUES (").append(row[1].text).append(", ").append(row[2].text);
    return out.append(");\n").status();
  });
}

base::Status write_statistics(SqliteFile& file, const std::vector<Object>& objects, Output& out) {
  const char* const columns = "tbl, quote(tbl) || ', ' || quote(idx) || ', ' || quote(stat)";
  bool is_first = true;
  return each_own_row(file, "sqlite_stat1", columns, objects, [&](const auto& row) {
    if (std::exchange(is_first, false)) out.append("ANALYZE sqlite_master;\n");  // creates the table
    return out.append("INSERT INTO sqlite_stat1 VALUES (").append(row[1].text).append(");\n").status();
  });
}

}  // namespace

base::Result<std::uint64_t> write_dump(SqliteFile& file, const std::vector<std::string>& tables, const TakeText& take,
                                       std::uint64_t rows_max) {
  HQL_TRY(file.each_row("BEGIN"));
  HQL_ASSIGN(objects, objects_of(file, tables));
  HQL_ASSIGN(out, Output::of(file.db(), file.supervisor(), take));
  RowCount rows{rows_max};
  out.append(kDumpBeginning);
  for (const char* const pragma : {"user_version", "application_id"}) {
    HQL_ASSIGN(number, number_of(file.db(), std::string("PRAGMA ") + pragma));
    if (number != 0 && tables.empty())
      out.append("PRAGMA ").append(pragma).append("=").append(std::to_string(number)).append(";\n");
  }
  std::string virtual_tables;
  for (const Object& object : objects) {
    if (object.type != "table") continue;
    if (object.is_virtual) {
      virtual_tables.append("INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)VALUES('table',")
          .append(quoted_text(object.name));
      virtual_tables.append(",")
          .append(quoted_text(object.name))
          .append(",0,")
          .append(quoted_text(object.sql))
          .append(");\n");
    } else {
      out.append(ended(object.sql));
      HQL_TRY(write_rows(file, object.name, rows, out));
    }
  }
  if (!virtual_tables.empty())
    out.append("PRAGMA writable_schema=ON;\n" + virtual_tables + "PRAGMA writable_schema=RESET;\n");
  HQL_TRY(write_counts(file, objects, out));
  for (const Object& object : objects)
    if (object.type != "table") out.append(ended(object.sql));
  HQL_TRY(write_statistics(file, objects, out));
  out.append("COMMIT;\n");
  HQL_TRY(out.flush());
  return rows.count;
}

}  // namespace exec::transfer
