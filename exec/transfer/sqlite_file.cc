// See sqlite_file.h.
#include "exec/transfer/sqlite_file.h"

#include <sys/stat.h>

#include "base/text/json_writer.h"
#include "exec/connection.h"
#include "exec/damage.h"
#include "exec/hiqlite_files/directory.h"
#include "vfs/activity/served_statement.h"
#include "vfs/boundary.h"

namespace exec::transfer {

base::Result<std::unique_ptr<SqliteFile>> SqliteFile::open(const std::string& path, const Supervisor& supervisor) {
  HQL_ASSIGN(db, open_for_import(path, SQLITE_OPEN_READWRITE, "the SQLite file cannot be read"));
  return of(std::move(db), supervisor);
}

base::Result<std::unique_ptr<SqliteFile>> SqliteFile::of(base::Connection db, const Supervisor& supervisor) {
  constexpr int kInstructionsBetweenLooks = 1000;
  auto file = std::make_unique<SqliteFile>(std::move(db), supervisor);
  if (!disarm(file->db())) return file->error();
  const base::Micros deadline = supervisor.each_is_default ? file->clock_.end() : file->clock_.begin_statement();
  if (supervisor.watch)
    file->watch_ = supervisor.watch({file->db(), "(an expression in the schema of a file)", deadline, false});
  const auto look = [](void* clock) noexcept {
    return vfs::boundary(1, [clock] { return static_cast<Clock*>(clock)->may_go_on() ? 0 : 1; });
  };
  file->interrupter_ = set_progress_handler(file->db(), kInstructionsBetweenLooks, look, &file->clock_);
  // Without views it can call only functions whose result follows from their arguments. TRUSTED_SCHEMA = 0 would go
  // too far: in Debian's SQLite it forbids an index on json_extract().
  sqlite3_db_config(file->db(), SQLITE_DBCONFIG_ENABLE_VIEW, 0, nullptr);
  sqlite3_db_config(file->db(), SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  return file;
}

base::Error SqliteFile::error() const {
  if (const auto* const served = vfs::ServedStatement::current(); served != nullptr && !served->may_go_on())
    return served->may_go_on().error();
  if (const base::Status why = clock_.may_go_on(); !why && sqlite3_errcode(db()) == SQLITE_INTERRUPT)
    return why.error();
  if (sqlite3_errcode(db()) == SQLITE_FULL)
    return base::make_error(base::Code::kFull,
                            "the disk of this node has no room for the copy; make room, or ask another node");
  return base::sqlite_error(db(), "the SQLite file cannot be read");
}

base::Status SqliteFile::each_row(const std::string& sql, const std::function<base::Status(sqlite3_stmt*)>& take) {
  const Interrupter::Scope scope(interrupter_.get());
  const base::Compiled statement = base::compile(db(), sql.c_str());
  int rc = SQLITE_ERROR;
  while (statement && (rc = sqlite3_step(statement.get())) == SQLITE_ROW)
    if (take) HQL_TRY(take(statement.get()));
  return rc == SQLITE_DONE ? base::ok() : base::Status(error());
}

base::Result<std::vector<std::vector<std::string>>> SqliteFile::texts(const std::string& sql) {
  std::vector<std::vector<std::string>> rows;
  HQL_TRY(each_row(sql, [&rows](sqlite3_stmt* statement) {
    std::vector<std::string>& row = rows.emplace_back();
    for (int i = 0; i < sqlite3_column_count(statement); ++i) row.push_back(base::column_text(statement, i));
    return base::ok();
  }));
  return rows;
}

base::Status SqliteFile::check() {
  // SQLite reads zeros where the last page is cut off.
  HQL_TRY(each_row("PRAGMA page_size", [this](sqlite3_stmt* row) -> base::Status {
    struct stat file {};
    if (::stat(sqlite3_db_filename(db(), "main"), &file) == 0 && file.st_size % sqlite3_column_int64(row, 0) == 0)
      return {};
    return base::make_error(base::Code::kSql, "the SQLite file is cut off: it ends inside a page");
  }));
  HQL_TRY(each_row("SELECT sql FROM sqlite_master",
                   [](sqlite3_stmt* row) { return refuse_acting_checks(base::column_text(row, 0)); }));
  const Interrupter::Scope scope(interrupter_.get());
  const auto damage = find_damage(db(), Check::kQuick);
  // An interrupted check proves nothing, whatever it has returned.
  if (interrupter_ && interrupter_->disarm()) HQL_TRY(clock_.may_go_on());
  if (!damage) return error();
  return damage->empty() ? base::ok() : base::make_error(base::Code::kSql, "the SQLite file is damaged: " + *damage);
}

base::Result<std::vector<std::vector<std::string>>> SqliteFile::table_names() {
  return texts(
      "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite\\_%' ESCAPE "
      "'\\' AND rootpage <> 0 "
      "ORDER BY name COLLATE NOCASE");
}

base::Result<std::string> SqliteFile::tables() {
  HQL_ASSIGN(names, table_names());
  base::JsonText out;
  out.begin_object().key("tables").begin_array();
  for (const auto& name : names)
    HQL_TRY(each_row("SELECT count(*) FROM " + quoted_name(name[0]), [&](sqlite3_stmt* row) {
      out.begin_object().key("name").text(name[0]).key("rows").number(sqlite3_column_int64(row, 0)).end_object();
      return base::ok();
    }));
  out.end_array().end_object().end_line();
  return out.take();
}

}  // namespace exec::transfer
