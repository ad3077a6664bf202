// hql_import and hql_export copy whole SQLite files in and out (exec/copy.h); hql_migrate applies SQL files (exec/migrations/migrate.h).
#include <algorithm>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/os/file_writers.h"
#include "base/sqlite_handle.h"
#include "client/older_node.h"
#include "exec/copy.h"
#include "exec/migrations/migrate.h"
#include "ext/functions/sql_function.h"
#include "ext/runtime.h"
#include "server/audit/operation.h"
#include "server/audit/record.h"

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

// The copy is made in this process, so the node hears of it only this way. It may be the copy that starts the node.
audit::Operation::Sink audit_log_of(Invocation& call) {
  return [&caller = call.caller()](audit::Entry entry) {
    const auto target = caller.target();
    if (!target->client) return;
    const auto recorded = target->ask(audit::call_to_record(std::move(entry)));
    if (!recorded && !client::is_older_node(recorded.error()))
      base::tell_once("warning: the audit log may lack a line: " + recorded.error().message);
  };
}

// hql_import(path, name) -> pages: makes a copy of a SQLite file the
// replicated database `name`, which must not exist or must be empty.
Status fn_import(Invocation& call) {
  HQL_ASSIGN(path, call.text(0, "path"));
  HQL_ASSIGN(name, call.text(1, "name"));
  HQL_ASSIGN(node, call.target().node_with_files());
  const int wait_ms = lock_wait_ms_of(call, exec::kImportWaitMs);
  audit::Operation copy(audit_log_of(call), audit::Entry{"import"}.with("database", name).with("file", path));
  copy.start();
  const auto pages = exec::import_file(path, name, node, exec::OldTables::kRefuse, wait_ms);
  copy.end_with(pages);
  if (pages && base::has_other_writer(path)) tell("import", "warning: " + path + exec::kIsInUse);
  return pages ? call.give(*pages) : pages.error();
}

// hql_export(name, path) -> pages: writes the current local state to
// a plain SQLite file (journal_mode=DELETE). `path` must not exist.
Status fn_export(Invocation& call) {
  HQL_ASSIGN(name, call.text(0, "name"));
  HQL_ASSIGN(path, call.text(1, "path"));
  HQL_ASSIGN(node, call.target().node_with_files());
  audit::Operation copy(audit_log_of(call), audit::Entry{"export"}.with("database", name).with("file", path));
  copy.start();
  const auto pages = exec::export_file(name, path, node);
  copy.end_with(pages);
  return pages ? call.give(*pages) : pages.error();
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
  const exec::MigrateParams params{database,
                                   node,
                                   foreign_keys != 0 || call.target().foreign_keys,
                                   warn,
                                   lock_wait_ms_of(call, exec::kMigrateWaitMs),
                                   !call.target().lock_wait_ms};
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
