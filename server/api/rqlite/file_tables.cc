// See file_tables.h.
#include "server/api/rqlite/file_tables.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <vector>

#include "base/os/posix_env.h"
#include "base/sqlite_handle.h"
#include "base/text/json.h"
#include "exec/damage.h"
#include "exec/sandbox/confine.h"

namespace http {
namespace {

using base::Code;
using base::Json;
using base::Result;
using base::Status;
using Row = std::vector<std::string>;
using Take = std::function<Status(std::string_view)>;  // the next part of the text

constexpr std::size_t kTextMax = std::size_t{48} << 20;  // of one request to the leader
constexpr int kInstructionsBetweenLooks = 200;
constexpr int kRowsTogether = 200;
constexpr std::size_t kWrittenTogether = std::size_t{1} << 20;

struct Close {
  std::unique_ptr<SqlWatch::Watched> watched;
  void operator()(sqlite3* db) {
    watched.reset();
    sqlite3_close_v2(db);
  }
};
using Handle = std::unique_ptr<sqlite3, Close>;

base::Error error_of(sqlite3* db) {
  if (sqlite3_errcode(db) == SQLITE_INTERRUPT)
    return base::make_error(
        Code::kTimeout,
        "to read the SQLite file took longer than `db_timeout`, or `time_ms` of the user; nothing was changed");
  if (sqlite3_errcode(db) == SQLITE_FULL)
    return base::make_error(Code::kFull,
                            "the disk of this node has no room for the copy; make room, or ask another node");
  base::Error error = base::make_error(
      Code::kSql, std::string("the SQLite file cannot be read: ") + sqlite3_errmsg(db) + "; nothing was changed");
  error.sqlite_code = sqlite3_errcode(db);
  return error;
}

Result<Handle> open(const PlainFile& plain) {
  sqlite3* raw = nullptr;
  const int rc = sqlite3_open_v2(plain.path.c_str(), &raw, SQLITE_OPEN_READWRITE, "unix");
  Handle db(raw);
  if (rc != SQLITE_OK || !exec::disarm(raw)) return error_of(raw);
  db.get_deleter().watched = plain.watch(raw);
  sqlite3_progress_handler(
      raw, kInstructionsBetweenLooks, [](void* it) { return static_cast<const PlainFile*>(it)->given_up() ? 1 : 0; },
      const_cast<PlainFile*>(&plain));
  // Somebody else has made it. Without views it can call only functions whose result follows from their arguments. TRUSTED_SCHEMA = 0 would go
  // too far: in Debian's SQLite it forbids an index on json_extract().
  sqlite3_db_config(raw, SQLITE_DBCONFIG_ENABLE_VIEW, 0, nullptr);
  sqlite3_db_config(raw, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  return db;
}

// Calls `take` with the texts of each row. `value`: bound to ?1.
Status each_row(sqlite3* db, const std::string& sql, const std::string& value,
                const std::function<Status(const Row&)>& take) {
  const base::Compiled statement = base::compile(db, sql.c_str());
  sqlite3_stmt* const raw = statement.get();
  if (raw == nullptr) return error_of(db);
  if (sqlite3_bind_parameter_count(raw) > 0)
    sqlite3_bind_text(raw, 1, value.c_str(), static_cast<int>(value.size()), SQLITE_TRANSIENT);
  int rc = 0;
  while ((rc = sqlite3_step(raw)) == SQLITE_ROW) {
    Row row;
    for (int i = 0; i < sqlite3_column_count(raw); ++i) row.push_back(base::column_text(raw, i));
    HQL_TRY(take(row));
  }
  return rc == SQLITE_DONE ? base::ok() : Status(error_of(db));
}

std::string name_of(const std::string& name) {
  std::string out = "\"";
  for (const char letter : name) out += letter == '"' ? std::string("\"\"") : std::string(1, letter);
  return out + "\"";
}

// SQL for the literal of a column. quote() ends a text at its first byte 0.
std::string literal_of(const std::string& column) {
  return "iif(typeof(" + column + ") = 'text' AND instr(" + column + ", char(0)), 'CAST(' || quote(CAST(" + column +
         " AS BLOB)) || ' AS TEXT)', quote(" + column + "))";
}

// A statement of the schema may end with a comment.
std::string statement(const std::string& sql) { return sql + (sql.find("--") != std::string::npos ? "\n;\n" : ";\n"); }

Status dump_rows(sqlite3* db, const std::string& table, bool with_rowid, const Take& take) {
  std::string columns = with_rowid ? "rowid" : "";
  std::string values = with_rowid ? "rowid" : "";
  HQL_TRY(each_row(db, "SELECT name FROM pragma_table_xinfo(?1) WHERE hidden = 0", table, [&](const Row& row) {
    columns += (columns.empty() ? "" : ", ") + name_of(row[0]);
    values += (values.empty() ? "" : " || ', ' || ") + literal_of(name_of(row[0]));
    return base::ok();
  }));
  int together = 0;
  HQL_TRY(each_row(db, "SELECT " + values + " FROM " + name_of(table), "", [&](const Row& row) -> Status {
    const bool begins = together++ % kRowsTogether == 0;
    if (begins)
      HQL_TRY(take((together > 1 ? ";\n" : "") + std::string("INSERT INTO ") + name_of(table) + "(" + columns +
                   ") VALUES\n"));
    return take((begins ? "(" : ",\n(") + row[0] + ")");
  }));
  return together > 0 ? take(";\n") : base::ok();
}

// The text goes to a file in parts.
class TextFile {
 public:
  explicit TextFile(std::unique_ptr<base::File> file) : file_(std::move(file)) {}

  Status take(std::string_view text) {
    part_ += text;
    return part_.size() < kWrittenTogether ? base::ok() : flush();
  }
  Status flush() {
    HQL_TRY(file_->write(at_, base::view_of(part_)));
    at_ += part_.size();
    part_.clear();
    return {};
  }

 private:
  const std::unique_ptr<base::File> file_;
  std::uint64_t at_ = 0;
  std::string part_;
};

// Each table that a dump creates, with its SQL and what to do about its rows. The tables that belong to a virtual one tell of what kind it is:
// rowid    a full-text index with its own texts
// rebuild  one that reads the texts of another table, once that is filled
// none     one that keeps no texts, or a table that only shows something
constexpr const char* kTables = R"sql(
WITH list AS (SELECT name, type FROM pragma_table_list WHERE schema = 'main'),
parts AS (SELECT name FROM list WHERE type = 'shadow')
SELECT s.name, s.sql,
  CASE WHEN l.type <> 'virtual' OR s.name || '_node' IN parts THEN 'all'
    WHEN s.name || '_config' NOT IN parts AND s.name || '_segdir' NOT IN parts THEN 'none'
    WHEN s.name || '_content' IN parts THEN 'rowid'
    WHEN replace(replace(s.sql, ' ', ''), '"', '''') LIKE '%content=''''%' THEN 'none'
    ELSE 'rebuild' END
FROM sqlite_master s JOIN list l ON l.name = s.name
WHERE s.type = 'table' AND l.type <> 'shadow' AND s.name NOT LIKE 'sqlite\_%' ESCAPE '\'
ORDER BY s.rowid)sql";

// The tables and views that a dump has.
class Choice {
 public:
  // `names`: with commas between them; "": all.
  static Result<Choice> of(sqlite3* db, const std::string& names) {
    Choice choice;
    for (std::size_t begin = 0; begin < names.size();) {
      const std::size_t end = std::min(names.find(',', begin), names.size());
      const std::string name = names.substr(begin, end - begin);
      const std::size_t before = choice.names_.size();
      HQL_TRY(each_row(
          db, "SELECT name FROM sqlite_master WHERE type IN ('table', 'view') AND name = trim(?1) COLLATE NOCASE", name,
          [&](const Row& row) {
            choice.names_.push_back(row[0]);
            return base::ok();
          }));
      if (choice.names_.size() == before)
        return base::make_error(Code::kNotFound,
                                "there is no table \"" + name + "\"; `tables` has names with commas between them");
      begin = end + 1;
    }
    return choice;
  }

  // A trigger names its table with the capitals that its author has typed.
  [[nodiscard]] bool has(const std::string& table) const {
    return names_.empty() || std::any_of(names_.begin(), names_.end(), [&](const std::string& name) {
             return sqlite3_stricmp(name.c_str(), table.c_str()) == 0;
           });
  }

 private:
  std::vector<std::string> names_;
};

// How far AUTOINCREMENT has counted. Nobody can create sqlite_sequence; it comes with the first table that counts.
Status dump_counts(sqlite3* db, const Choice& choice, const Take& take) {
  return each_row(db, "SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence'", "", [&](const Row&) {
    return each_row(db, "SELECT name, quote(name), quote(seq) FROM sqlite_sequence", "", [&](const Row& row) {
      if (!choice.has(row[0])) return base::ok();
      return take("DELETE FROM sqlite_sequence WHERE name = " + row[1] + ";\nINSERT INTO sqlite_sequence VALUES (" +
                  row[1] + ", " + row[2] + ");\n");
    });
  });
}

}  // namespace

Result<std::string> tables_of_file(const PlainFile& plain) {
  HQL_ASSIGN(db, open(plain));
  Json tables = Json::array();
  HQL_TRY(each_row(
      db.get(),
      "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND sql NOT "
      "LIKE 'CREATE VIRTUAL%' ORDER BY name COLLATE NOCASE",
      "", [&](const Row& row) {
        tables.push_back({{"name", row[0]}, {"rows", 0}});
        return base::ok();
      }));
  for (Json& table : tables)
    HQL_TRY(each_row(db.get(), "SELECT count(*) FROM " + name_of(table["name"].get<std::string>()), "",
                     [&](const Row& row) {
                       table["rows"] = std::strtoull(row[0].c_str(), nullptr, 10);
                       return base::ok();
                     }));
  return base::dump_json(Json::object({{"tables", std::move(tables)}})) + "\n";
}

Result<std::string> dump_of_file(const PlainFile& plain, const std::string& names) {
  HQL_ASSIGN(wanted, base::read_json(names, "`tables`"));
  if (!wanted.is_array() ||
      !std::all_of(wanted.begin(), wanted.end(), [](const Json& each) { return each.is_string(); }))
    return base::make_error(Code::kArgument,
                            "`tables` must be a JSON list of names, such as [\"product\"]; nothing was changed");
  HQL_ASSIGN(db, open(plain));
  std::string out;
  const Take take = [&out](std::string_view text) -> Status {
    out += text;
    if (out.size() <= kTextMax) return base::ok();
    return base::make_error(Code::kTooLarge,
                            "the tables are too large to be taken into a database that has others; take the "
                            "whole file as a new database; nothing was changed");
  };
  for (const Json& each : wanted) {
    const auto name = each.get<std::string>();
    std::string later;  // indexes and triggers: after the rows
    const std::size_t begin = out.size();
    HQL_TRY(each_row(
        db.get(),
        "SELECT type, sql FROM sqlite_master WHERE tbl_name = ?1 AND sql IS NOT NULL ORDER BY type = 'trigger'", name,
        [&](const Row& row) {
          (row[0] == "table" ? out : later) += statement(row[1]);
          return base::ok();
        }));
    if (out.size() == begin)
      return base::make_error(Code::kNotFound, "there is no table \"" + name + "\" in this file; nothing was changed");
    HQL_TRY(dump_rows(db.get(), name, false, take));
    out += later;
  }
  return out;
}

Status dump_to_file(const PlainFile& plain, const std::string& names, const std::string& text_path) {
  constexpr int kListsTables = 3037000;  // says which tables belong to a virtual one
  if (sqlite3_libversion_number() < kListsTables)
    return base::make_error(Code::kRefused, "to write a dump needs SQLite 3.37 or newer, and this node has " +
                                                std::string(sqlite3_libversion()) +
                                                "; take the SQLite file and run `sqlite3 FILE .dump`");
  HQL_ASSIGN(db, open(plain));
  HQL_ASSIGN(choice, Choice::of(db.get(), names));
  HQL_ASSIGN(file, base::posix_env().open(text_path, base::OpenMode::kCreate));
  TextFile text(std::move(file));
  const Take take = [&text](std::string_view part) { return text.take(part); };
  HQL_TRY(take("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"));
  std::string last;
  HQL_TRY(each_row(db.get(), kTables, "", [&](const Row& row) -> Status {
    const std::string& name = row[0];
    if (!choice.has(name)) return base::ok();
    HQL_TRY(take(statement(row[1])));
    if (row[2] == "rebuild") last += "INSERT INTO " + name_of(name) + "(" + name_of(name) + ") VALUES ('rebuild');\n";
    if (row[2] == "rebuild" || row[2] == "none") return base::ok();
    return dump_rows(db.get(), name, row[2] == "rowid", take);
  }));
  HQL_TRY(dump_counts(db.get(), choice, take));
  HQL_TRY(each_row(
      db.get(),
      "SELECT sql, tbl_name FROM sqlite_master WHERE type <> 'table' AND sql IS NOT NULL ORDER BY type DESC, rowid", "",
      [&](const Row& row) { return choice.has(row[1]) ? take(statement(row[0])) : base::ok(); }));
  HQL_TRY(take(last));
  HQL_TRY(take("COMMIT;\n"));
  return text.flush();
}

Status vacuum_to_file(const PlainFile& plain, const std::string& new_path) {
  HQL_ASSIGN(db, open(plain));
  return each_row(db.get(), "VACUUM INTO ?1", new_path, [](const Row&) { return base::ok(); });
}

Status check_sent_file(const PlainFile& plain) {
  HQL_ASSIGN(db, open(plain));
  // SQLite reads zeros where the last page is cut off.
  HQL_TRY(each_row(db.get(), "PRAGMA page_size", "", [&](const Row& row) -> Status {
    struct stat file {};
    if (::stat(plain.path.c_str(), &file) == 0 && file.st_size % std::atoll(row[0].c_str()) == 0) return {};
    return base::make_error(Code::kSql, "the SQLite file is cut off: it ends inside a page; nothing was changed");
  }));
  HQL_TRY(each_row(db.get(), "SELECT sql FROM sqlite_master", "",
                   [](const Row& row) { return exec::refuse_acting_checks(row[0]); }));
  const auto damage = exec::find_damage(db.get(), exec::Check::kQuick);
  if (!damage) return error_of(db.get());
  if (damage->empty()) return {};
  return base::make_error(Code::kSql, "the SQLite file is damaged: " + *damage + "; nothing was changed");
}

}  // namespace http
