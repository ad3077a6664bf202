// PRAGMA auto_vacuum and page_size before the first table. SQLite obeys them only in a file of 0 bytes, and a replicated database has
// its first page from its creation on (docs/internals/sqlite.md, "Pragmas"). SQL threads, while the pragma is compiled.

#include <string>

#include "base/log.h"
#include "base/sqlite_handle.h"
#include "base/text/ascii.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

thread_local bool changes_auto_vacuum = false;

// Exact only for a database whose -wal is short. It spares the others a second connection.
bool may_be_empty(ShimConnection& connection) {
  sqlite3_int64 size = 0;
  return connection.lower->pMethods->xFileSize(connection.lower, &size) == SQLITE_OK && size <= connection.page_size;
}

base::Result<base::Connection> open_beside(const ShimConnection& connection) {
  const std::string uri = "file:" + connection.name + "?vfs=" + kVfsName +
                          "&node=" + std::to_string(connection.node->binding().id.value) + "&consistency=linearizable";
  sqlite3* raw = nullptr;
  const int rc = sqlite3_open_v2(uri.c_str(), &raw, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, nullptr);
  base::Connection db(raw);
  if (rc != SQLITE_OK) return base::sqlite_error(raw);
  return db;
}

base::Result<int> number_of(sqlite3* db, const char* sql) {
  const base::Compiled statement = base::compile(db, sql);
  if (!statement || sqlite3_step(statement.get()) != SQLITE_ROW) return base::sqlite_error(db);
  return sqlite3_column_int(statement.get(), 0);
}

// VACUUM sets the mode. The connection of the pragma cannot run it now, and reads the new mode with its next transaction.
base::Status set_auto_vacuum(ShimConnection& connection, AutoVacuum wanted) {
  HQL_ASSIGN(db, open_beside(connection));
  HQL_ASSIGN(pages, number_of(db.get(), "PRAGMA page_count"));
  HQL_ASSIGN(mode, number_of(db.get(), "PRAGMA auto_vacuum"));
  if (pages > 1 || mode != 0) return {};
  if (connection.view.open) {
    base::tell_once("hiqlite: database " + connection.name +
                    ": PRAGMA auto_vacuum has no effect inside a transaction; run it before BEGIN");
    return {};
  }
  const std::string sql = "PRAGMA auto_vacuum = " + std::to_string(static_cast<int>(wanted)) + "; VACUUM";
  changes_auto_vacuum = true;
  const int rc = sqlite3_exec(db.get(), sql.c_str(), nullptr, nullptr, nullptr);
  changes_auto_vacuum = false;
  return rc == SQLITE_OK ? base::ok() : base::sqlite_error(db.get());
}

void tell_of_page_size(const ShimConnection& connection, std::uint32_t wanted) {
  base::tell_once("hiqlite: database " + connection.name + " was created with pages of " +
                  std::to_string(connection.page_size) + " bytes, so PRAGMA page_size = " + std::to_string(wanted) +
                  " has no effect; create it with the URI parameter page_size=" + std::to_string(wanted));
}

}  // namespace

int obey_first_pragma(ShimConnection& connection, char** arguments) {
  const char* const pragma = arguments[1];
  const char* const value = arguments[2];
  if (value == nullptr || !connection.writable || connection.is_executor() || !connection.usable())
    return SQLITE_NOTFOUND;
  if (base::equals_ignoring_case(pragma, "page_size")) {
    const std::uint32_t wanted = parse_page_size(value).value_or(connection.page_size);
    if (wanted != connection.page_size) tell_of_page_size(connection, wanted);
  }
  if (!base::equals_ignoring_case(pragma, "auto_vacuum") || changes_auto_vacuum) return SQLITE_NOTFOUND;
  const AutoVacuum wanted = parse_auto_vacuum(value).value_or(AutoVacuum::kNone);
  if (wanted == AutoVacuum::kNone || !may_be_empty(connection)) return SQLITE_NOTFOUND;
  clear_last_error();
  const base::Status set = set_auto_vacuum(connection, wanted);
  if (set) return SQLITE_NOTFOUND;
  const std::string why = base::to_string(has_last_error() ? last_error() : set.error());
  arguments[0] = sqlite3_mprintf("PRAGMA auto_vacuum of %s: %s", connection.name.c_str(), why.c_str());
  return set.error().sqlite_code;
}

}  // namespace vfs
