// hql_import and hql_export copy whole SQLite files in and out (exec/copy.h); hql_migrate applies SQL files (exec/migrations/migrate.h).
#include <algorithm>
#include <climits>
#include <cstdint>
#include <cstdlib>

#include "base/sqlite_handle.h"
#include "exec/copy.h"
#include "exec/migrations/migrate.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"

namespace ext {
namespace {

using base::Status;

// How long the caller wants to wait for the write lock. --timeout and the URI's timeout_ms replace `default_ms`. A busy timeout
// only extends the wait, because most drivers set a few seconds without being asked.
int lock_wait_ms_of(Invocation& call, int default_ms) {
  const Target& target = call.target();
  const std::int64_t wait_ms = target.lock_wait_ms.value_or(std::max<std::int64_t>(default_ms, target.timeout_ms));
  const base::Compiled busy = base::compile(call.db(), "PRAGMA busy_timeout");
  const int busy_ms = busy && sqlite3_step(busy.get()) == SQLITE_ROW ? sqlite3_column_int(busy.get(), 0) : 0;
  return static_cast<int>(std::clamp<std::int64_t>(wait_ms, busy_ms, INT_MAX));
}

// hql_import(path, name) -> pages: makes a copy of a SQLite file the
// replicated database `name`, which must not exist or must be empty.
Status fn_import(Invocation& call) {
  HQL_ASSIGN(path, call.text(0, "path"));
  HQL_ASSIGN(name, call.text(1, "name"));
  HQL_ASSIGN(node, call.target().node_with_files());
  const int wait_ms = lock_wait_ms_of(call, exec::kImportWaitMs);
  HQL_ASSIGN(pages, exec::import_file(path, name, node, exec::OldTables::kRefuse, wait_ms));
  return call.give(pages);
}

// hql_export(name, path) -> pages: writes the current local state to
// a plain SQLite file (journal_mode=DELETE). `path` must not exist.
Status fn_export(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  HQL_ASSIGN(path, call.text(1, "path"));
  HQL_ASSIGN(node, call.target().node_with_files());
  HQL_ASSIGN(pages, exec::export_file(name, path, node));
  return call.give(pages);
}

// hql_migrate(folder or JSON) -> how many were applied: brings the tables of the connection's database, or of filename_db, up to date.
Status fn_migrate(Invocation& call) {
  HQL_ASSIGN(given, call.text(0, "folder or JSON"));
  HQL_ASSIGN(node, call.target().node_with_files());
  const exec::Warn warn = [](const std::string& text) { tell("migration", "warning: " + text); };
  HQL_ASSIGN(migrations, given.starts_with('[') ? exec::migrations_of_json(given) : exec::migrations_in(given, warn));
  const std::string& database = call.target().database;
  if (database.empty())
    return base::make_error(base::Code::kArgument,
                            "hql_migrate(): which database? Open it first: file:app.db?vfs=hiqlite");
  int foreign_keys = 0;
  sqlite3_db_config(call.db(), SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys);
  const exec::MigrateParams params{database, node, foreign_keys != 0 || call.target().foreign_keys, warn,
                                   lock_wait_ms_of(call, exec::kMigrateWaitMs)};
  HQL_ASSIGN(applied, exec::migrate(params, migrations));
  return call.give(applied);
}

constexpr SqlFunction kFunctions[] = {
    {"hql_import", kActs, fn_import, 2},
    {"hql_export", kActs, fn_export, 2},
    {"hql_migrate", kActs, fn_migrate, 1},
};

}  // namespace

std::span<const SqlFunction> file_functions() { return kFunctions; }

}  // namespace ext
