// See access.h.
#include "ext/functions/access.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <string>
#include <string_view>

#include "base/sqlite_handle.h"
#include "vfs/mapped/handle_files.h"
#include "vfs/shim.h"

namespace ext {
namespace {

std::atomic<bool> g_launched{false};
std::atomic<bool> g_own_load{false};
std::atomic<bool> g_has_mappings{false};
std::atomic<bool> g_withheld{false};

// They change nothing, and show nothing of a database or of what databases share. hql_last_error() is not among them: it shows
// the errors of the thread's other connections.
constexpr std::string_view kForReaders[] = {"hql_version",    "hql_build_commit", "hql_is_leader", "hql_leader",
                                            "hql_last_index", "hql_wait_index",   "hql_barrier"};

bool is_for_readers(std::string_view name, std::span<sqlite3_value* const> arguments) {
  if (name != "hql_consistency") return std::count(std::begin(kForReaders), std::end(kForReaders), name) != 0;
  if (arguments.empty() || sqlite3_value_type(arguments[0]) == SQLITE_NULL) return true;
  // A weaker level would give stale rows to the next user of a pooled connection.
  const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(arguments[0]));
  const std::string_view level = text != nullptr ? text : "";
  return level == "current" || level == "linearizable";
}

// SQLite has no call for it, and answers when it compiles the pragma.
base::Result<bool> is_query_only(sqlite3* db, const char* name) {
  const std::uint64_t errors_before = vfs::error_count();
  const base::Compiled pragma = base::compile(db, "PRAGMA query_only");
  const int rc = pragma ? sqlite3_step(pragma.get()) : sqlite3_errcode(db);
  if (rc == SQLITE_ROW) return sqlite3_column_int(pragma.get(), 0) != 0;
  if (rc == SQLITE_AUTH || rc == SQLITE_DONE)
    return base::make_error(base::Code::kRefused, std::string(name) +
                                                      " cannot tell whether this connection is read-only; let its "
                                                      "authorizer allow PRAGMA query_only without a value");
  return vfs::error_count() != errors_before && vfs::has_last_error() ? vfs::last_error() : base::sqlite_error(db);
}

}  // namespace

void note_launched() { g_launched = true; }
void note_own_load() { g_own_load = true; }
void note_mappings() { g_has_mappings = true; }
void withhold_functions() { g_withheld = true; }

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
  if (is_for_readers(name, arguments)) return {};
  if (!files.read_only) {
    HQL_ASSIGN(query_only, is_query_only(db, name));
    if (!query_only) return {};
  }
  return base::make_error(base::Code::kRefused, std::string(name) + " is not possible on a read-only connection" +
                                                    (files.read_only ? "" : " (PRAGMA query_only)") +
                                                    "; use a writable one, or open file:<database>?vfs=hiqlite");
}

}  // namespace ext
