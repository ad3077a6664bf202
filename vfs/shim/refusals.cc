// What a connection to a replicated database may not do, and what it is told instead (ARCHITECTURE
// 5.1). The worst failure would be a database that is open but not replicated. Also the questions
// that the shim asks SQLite about the running statement. SQL threads, inside SQLite.

#include <array>
#include <cstring>
#include <string>

#include "base/text/ascii.h"
#include "base/text/c_locale.h"
#include "vfs/shim/connection_table.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

constexpr int kVersionDbName = 3039000;  // sqlite3_db_name()

bool same(const char* a, const char* b) { return a != nullptr && base::equals_ignoring_case(a, b); }

// Whether the database file of a schema is in WAL mode (bytes 18 and 19 of its header).
bool is_wal_database(sqlite3* db, const char* schema) {
  sqlite3_file* file = nullptr;
  if (sqlite3_file_control(db, schema, SQLITE_FCNTL_FILE_POINTER, &file) != SQLITE_OK) return false;
  if (file == nullptr || file->pMethods == nullptr) return false;
  std::array<unsigned char, 100> header{};
  if (file->pMethods->xRead(file, header.data(), static_cast<int>(header.size()), 0) != SQLITE_OK) return false;
  return header[18] == 2;
}

}  // namespace

base::Error two_databases(const ShimConnection& connection, const std::string& other) {
  return base::make_error(base::Code::kRefused,
                          "database " + connection.name + ": this transaction has already written to " + other +
                              "; SQLite cannot commit two WAL databases atomically: write to them in two transactions");
}

base::Status check_single_database(ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (db == nullptr) return base::ok();
  if (sqlite3_get_autocommit(db) == 0)
    if (const auto others = writers_of(db, &connection); !others.empty())
      return two_databases(connection, others.front()->name);
  if (sqlite3_libversion_number() < kVersionDbName) return base::ok();
  for (int at = 0;; ++at) {
    const char* const schema = sqlite3_db_name(db, at);
    if (schema == nullptr) return base::ok();
    if (at == 1 || connection_of(db, schema) != nullptr) continue;  // 1 is "temp"; or it is ours
    if (sqlite3_txn_state(db, schema) == SQLITE_TXN_WRITE && is_wal_database(db, schema))
      return two_databases(connection, schema);
  }
}

// `value` is SQLite's own copy of the argument, which it reads again
// after this call. It has at least one character, quotes included.
void restrict_pragma(char** arguments) {
  const char* const pragma = arguments[1];
  char* const value = arguments[2];
  if (value == nullptr) return;
  // No mode has the name "?". So SQLite changes nothing and only returns the present mode.
  if (same(pragma, "journal_mode") || same(pragma, "locking_mode")) std::memcpy(value, "?", sizeof "?");
  // Only the node may reset the WAL file. RESTART returns the same row, and afterwards everything is in the database
  // file too. When the statement runs, lock_checkpoint() runs the node's checkpoint.
  if (same(pragma, "wal_checkpoint") && same(value, "truncate")) std::memcpy(value, "restart", sizeof "restart");
}

bool checkpoint_by_statement(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    const char* const sql = sqlite3_sql(at);
    if (sql != nullptr && base::contains_ignoring_case(sql, "wal_checkpoint")) return true;
  }
  return false;
}

// Whether a commit is running inside sqlite3_reset() or sqlite3_finalize(), whose result drivers ignore.
//
// A writing statement that still has a row while its transaction commits is being reset:
// sqlite3_step() forgets the row before it continues, the two others forget it only
// after the end of the statement. From SQLite 3.41 on, sqlite3_step() also does so only
// at its end. There, an error that it returns is reported a second time as a lost write.
//
// The statement behind a blob handle has no columns, and it is the only kind without SQL. While it is busy, a failure
// is either returned by a blob function or by the close, or it also undoes the write of the blob.
bool commit_in_reset(sqlite3* db) {
  if (sqlite3_get_autocommit(db) == 0) return false;  // it ends without a commit
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && sqlite3_stmt_readonly(at) == 0 &&
        (sqlite3_data_count(at) > 0 || sqlite3_sql(at) == nullptr))
      return true;
  return false;
}

bool has_open_cursor(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && sqlite3_stmt_readonly(at) != 0 && sqlite3_data_count(at) > 0) return true;
  return false;
}

}  // namespace vfs
