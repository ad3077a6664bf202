// hql_import and hql_export copy whole SQLite files in and out (exec/copy.h); hql_migrate applies SQL files (exec/migrations/migrate.h).
#include <algorithm>
#include <climits>
#include <cstdint>
#include <cstdlib>

#include "base/sqlite_handle.h"
#include "exec/copy.h"
#include "exec/migrations/migrate.h"
#include "ext/functions/lock_wait.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Status;

// How long the caller `db` wants to wait for the write lock. --timeout and the URI's timeout_ms replace `default_ms`. A busy timeout
// only extends the wait, because most drivers set a few seconds without being asked.
int lock_wait_ms_of(sqlite3* db, int default_ms) {
  const char* chosen = std::getenv(kLockWaitVariable);
  if (chosen == nullptr && vfs::connection_info(db).managed)
    chosen = sqlite3_uri_parameter(sqlite3_db_filename(db, "main"), "timeout_ms");
  const std::int64_t wait_ms = chosen != nullptr ? std::strtoll(chosen, nullptr, 10)
                                                 : std::max<std::int64_t>(default_ms, defaults_of(db).timeout_ms);
  const base::Compiled busy = base::compile(db, "PRAGMA busy_timeout");
  const int busy_ms = busy && sqlite3_step(busy.get()) == SQLITE_ROW ? sqlite3_column_int(busy.get(), 0) : 0;
  return static_cast<int>(std::clamp<std::int64_t>(wait_ms, busy_ms, INT_MAX));
}

// hql_import(path, name) -> pages: makes a copy of a SQLite file the
// replicated database `name`, which must not exist or must be empty.
void fn_import(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_import", count, values);
    HQL_ASSIGN(path, arguments.text(0, "path"));
    HQL_ASSIGN(name, arguments.text(1, "name"));
    HQL_ASSIGN(node, node_of(sqlite3_context_db_handle(context)));
    const int wait_ms = lock_wait_ms_of(sqlite3_context_db_handle(context), exec::kImportWaitMs);
    HQL_ASSIGN(pages, exec::import_file(path, name, node, exec::OldTables::kRefuse, wait_ms));
    sqlite3_result_int64(context, pages);
    return {};
  });
}

// hql_export(name, path) -> pages: writes the current local state to
// a plain SQLite file (journal_mode=DELETE). `path` must not exist.
void fn_export(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_export", count, values);
    HQL_ASSIGN(name, arguments.text(0, "name"));
    HQL_ASSIGN(path, arguments.text(1, "path"));
    HQL_ASSIGN(node, node_of(sqlite3_context_db_handle(context)));
    HQL_ASSIGN(pages, exec::export_file(name, path, node));
    sqlite3_result_int64(context, pages);
    return {};
  });
}

// hql_migrate(folder or JSON) -> how many were applied: brings the tables of the connection's database, or of filename_db, up to date.
void fn_migrate(sqlite3_context* context, int count, sqlite3_value** values) noexcept {
  guarded(context, [&]() -> Status {
    const Arguments arguments("hql_migrate", count, values);
    HQL_ASSIGN(given, arguments.text(0, "folder or JSON"));
    sqlite3* const db = sqlite3_context_db_handle(context);
    HQL_TRY(refuse_remote());
    HQL_ASSIGN(node, node_of(db));
    const exec::Warn warn = [](const std::string& text) { tell("migration", "warning: " + text); };
    HQL_ASSIGN(migrations, given.starts_with('[') ? exec::migrations_of_json(given) : exec::migrations_in(given, warn));
    const CallDefaults defaults = defaults_of(db);
    const std::string database = database_of(db);
    if (database.empty())
      return base::make_error(base::Code::kArgument,
                              "hql_migrate(): which database? Open it first: file:app.db?vfs=hiqlite");
    int foreign_keys = 0;
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys);
    const exec::MigrateParams params{database, node, foreign_keys != 0 || defaults.foreign_keys, warn,
                                     lock_wait_ms_of(db, exec::kMigrateWaitMs)};
    HQL_ASSIGN(applied, exec::migrate(params, migrations));
    sqlite3_result_int(context, applied);
    return {};
  });
}

constexpr SqlFunction kFunctions[] = {
    {"hql_import", 2, kActs, fn_import},
    {"hql_export", 2, kActs, fn_export},
    {"hql_migrate", 1, kActs, fn_migrate},
};

}  // namespace

std::span<const SqlFunction> file_functions() { return kFunctions; }

}  // namespace ext
