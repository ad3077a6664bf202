// See access.h.
#include "ext/functions/access.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

#include "base/log.h"
#include "base/sqlite_handle.h"
#include "ext/preload/launch_state.h"
#include "vfs/mapped/handle_files.h"
#include "vfs/shim.h"

namespace ext {
namespace {

std::atomic<bool> g_launched{false};
std::atomic<bool> g_own_load{false};
std::atomic<bool> g_has_mappings{false};
std::atomic<bool> g_withheld{false};
std::atomic<bool> g_reader_functions{false};

// They change nothing, and show nothing of a database or of what databases share. hql_last_error() is not among them: it shows
// the errors of the thread's other connections.
constexpr std::string_view kForReaders[] = {"hql_version",    "hql_build_commit", "hql_is_leader", "hql_leader",
                                            "hql_last_index", "hql_wait_index",   "hql_barrier"};

// They change nothing, and show caches, other shared state and the status. None shows a database's rows, SQL texts or settings.
constexpr std::string_view kReaderFunctions[] = {
    "hql_cache_get", "hql_cache_ttl",    "hql_cache_keys",  "hql_caches",     "hql_counter_get", "hql_counters",
    "hql_kv_get",    "hql_kv_scan",      "hql_kv_siblings", "hql_lock_check", "hql_locks",       "hql_topics",
    "hql_status",    "hql_wait_healthy", "hql_members",     "hql_raft",       "hql_databases"};

bool is_reader_function(std::string_view name) {
  return std::count(std::begin(kReaderFunctions), std::end(kReaderFunctions), name) != 0;
}

bool is_for_readers(std::string_view name, std::span<sqlite3_value* const> arguments) {
  if (name != "hql_consistency") return std::count(std::begin(kForReaders), std::end(kForReaders), name) != 0;
  if (arguments.empty() || sqlite3_value_type(arguments[0]) == SQLITE_NULL) return true;
  // A weaker level would give stale rows to the next user of a pooled connection.
  const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(arguments[0]));
  const std::string_view level = text != nullptr ? text : "";
  return level == "current" || level == "linearizable";
}

// A backup opens the temporary database of its source, and asks no authorizer. A blob handle needs that database open.
bool open_temporary_database(sqlite3* db) {
  if (sqlite3_db_filename(db, "temp") != nullptr) return true;
  sqlite3* scratch = nullptr;
  if (sqlite3_open_v2(":memory:", &scratch, SQLITE_OPEN_READWRITE, nullptr) == SQLITE_OK)
    sqlite3_backup_finish(sqlite3_backup_init(scratch, "main", db, "temp"));
  sqlite3_close(scratch);
  return sqlite3_db_filename(db, "temp") != nullptr;
}

// For a connection whose authorizer hides the pragma. sqlite3_blob_open() asks no authorizer, and OP_Transaction refuses it under
// query_only. It tries a row of the temporary schema that cannot exist, so it changes nothing and locks no file. Nothing: another error.
std::optional<bool> refuses_writes(sqlite3* db) {
  if (sqlite3_blob_open == nullptr || sqlite3_blob_close == nullptr || !open_temporary_database(db))
    return std::nullopt;
  sqlite3_blob* blob = nullptr;
  const int rc = sqlite3_blob_open(db, "temp", "sqlite_temp_master", "sql", -1, 1, &blob);
  if (rc == SQLITE_OK) sqlite3_blob_close(blob);
  if (rc == SQLITE_READONLY) return true;
  if (rc == SQLITE_OK || std::string_view(sqlite3_errmsg(db)).starts_with("no such rowid")) return false;
  return std::nullopt;
}

// SQLite has no call for it, and answers when it compiles the pragma.
base::Result<bool> is_query_only(sqlite3* db) {
  const std::uint64_t errors_before = vfs::error_count();
  const base::Compiled pragma = base::compile(db, "PRAGMA query_only");
  const int rc = pragma ? sqlite3_step(pragma.get()) : sqlite3_errcode(db);
  if (rc == SQLITE_ROW) return sqlite3_column_int(pragma.get(), 0) != 0;
  if (rc == SQLITE_AUTH || rc == SQLITE_DONE)
    if (const std::optional<bool> refuses = refuses_writes(db)) return *refuses;
  return vfs::error_count() != errors_before && vfs::has_last_error() ? vfs::last_error() : base::sqlite_error(db);
}

}  // namespace

void note_launched() { g_launched = true; }
void note_own_load() { g_own_load = true; }
void note_mappings() { g_has_mappings = true; }
void withhold_functions() { g_withheld = true; }
void allow_reader_functions() { g_reader_functions = true; }

// After a load of its own the process may run a node, whose connections need the functions.
bool gets_functions(sqlite3* db) {
  if (!g_withheld || (!g_launched && !g_has_mappings)) return true;
  const vfs::HandleFiles files = vfs::files_of_handle(db);
  return g_launched ? files.names_vfs && g_own_load : !files.has_mapped;
}

base::Status check_access(sqlite3* db, const char* name, std::span<sqlite3_value* const> arguments) {
  if (!g_launched && !g_has_mappings) return {};
  const vfs::HandleFiles files = vfs::files_of_handle(db);
  if (files.names_vfs || (!g_launched && !files.has_mapped)) return {};
  if (g_withheld && files.has_mapped)  // it had the functions before it attached that path
    return base::make_error(
        base::Code::kRefused,
        std::string(name) +
            " is turned off on mapped paths, by --no-functions or sql_functions = false; use `hiqlite exec`");
  if (is_for_readers(name, arguments) || (g_reader_functions && is_reader_function(name))) return {};
  if (!files.read_only) {
    HQL_ASSIGN(query_only, is_query_only(db));
    // A program may give its users a scratch connection, where a plain SQLite lets a SELECT do no harm.
    if (!query_only && g_has_mappings && !files.has_mapped && !g_own_load && !is_reader_function(name))
      base::tell_once(
          "hiqlite: a connection without a replicated file uses hql_* functions, which reach every database of the "
          "cluster. If it runs the SQL of users, give `hiqlite run` the option --no-functions");
    if (!query_only) return {};
  }
  return base::make_error(
      base::Code::kRefused,
      std::string(name) + " is not possible on a read-only connection" +
          (files.read_only ? "" : " (PRAGMA query_only)") +
          "; use a writable one, or open file:<database>?vfs=hiqlite" +
          (is_reader_function(name) ? ". `hiqlite run --reader-functions` or " HQL_READER_FUNCTIONS "=1 allows it there"
                                    : ""));
}

}  // namespace ext
