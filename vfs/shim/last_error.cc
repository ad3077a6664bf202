// The last error of each thread, and the host's log (vfs/shim/last_error.h).
#include "vfs/shim/last_error.h"

#include <atomic>
#include <utility>

#include "base/log.h"
#include "base/sqlite.h"
#include "base/text/error_text.h"
#include "vfs/shim.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

struct Kept {
  bool any = false;
  base::Error error;
  std::string busy_reason;
};
thread_local Kept kept;
thread_local std::uint64_t kept_count = 0;
std::atomic<bool> host_log_gone{false};

// An import or a migration returns the whole error to its caller, who prints it.
bool returns_errors(sqlite3* db) {
  const char* const file = db != nullptr ? sqlite3_db_filename(db, "main") : nullptr;
  return file != nullptr && *file != '\0' &&
         (sqlite3_uri_parameter(file, "hql_import") != nullptr ||
          sqlite3_uri_parameter(file, "hql_migrate") != nullptr);
}

}  // namespace

base::Error last_error() { return kept.error; }
bool has_last_error() { return kept.any; }
void set_last_error(const base::Error& error) {
  ++kept_count;
  kept.any = true;
  kept.error = error;
  kept.busy_reason.clear();
}
void clear_last_error() {
  ++kept_count;
  kept = {};
}
const std::string& last_busy_reason() { return kept.busy_reason; }
std::string last_lock_holder() { return base::lock_holder_in(kept.busy_reason); }
void set_busy_reason(std::string reason) { kept.busy_reason = std::move(reason); }
void forget_committed_error() {
  ++kept_count;
  kept.busy_reason.clear();
  if (kept.any && kept.error.code == base::Code::kCommitted) kept = {};
}
std::uint64_t error_count() { return kept_count; }

void forget_host_log() { host_log_gone.store(true); }

int note(ShimConnection* connection, const base::Error& error, int code) {
  set_last_error(error);
  if (connection != nullptr) connection->remember(error);
  if (!host_log_gone.load()) sqlite3_log(code, "%s", base::to_string(error).c_str());
  return connection != nullptr && connection->knows_only_sqlite ? with_stock_busy(code) : code;
}

int with_stock_busy(int code) {
  return (code & 0xff) == SQLITE_BUSY && code != SQLITE_BUSY ? SQLITE_BUSY_RECOVERY : code;
}

int report(ShimConnection* connection, const base::Error& error, int code) {
  const bool executor = connection != nullptr ? connection->is_executor() : executor_opens();
  if (!executor) base::tell_once(base::to_string(error));
  return note(connection, error, code);
}

int report(ShimConnection* connection, const base::Error& error) { return report(connection, error, code_of(error)); }

// After SQLITE_INTERRUPT in a write, SQLite rolls back and is in autocommit mode. A script that goes on after errors would then commit
// the rest of its transaction. So an explicit transaction stays open until its COMMIT or ROLLBACK.
int report_cancel(ShimConnection& connection) {
  connection.activity.note_cancel_reported();
  const base::Error why = cancelled_error(connection.name);
  const bool is_explicit = connection.db != nullptr && sqlite3_get_autocommit(connection.db) == 0;
  const int code = is_explicit ? SQLITE_ABORT : code_of(why);
  return returns_errors(connection.db) ? note(&connection, why, code) : report(&connection, why, code);
}

int code_of(const base::Error& error) {
  return error.sqlite_code != 0 ? error.sqlite_code : base::extended_code(error.code);
}

}  // namespace vfs
