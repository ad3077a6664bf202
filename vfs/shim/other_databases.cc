// See other_databases.h.
#include "vfs/shim/other_databases.h"

#include <array>
#include <cstring>
#include <string>

#include "vfs/boundary.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

constexpr int kVersionDbName = 3039000;  // sqlite3_db_name()
constexpr int kFirstAttached = 2;        // after "main" and "temp"

// The beginnings of `Db` and `sqlite3` in sqliteInt.h of SQLite 3.35 to 3.38, which have no call that names the schemas.
struct OldSchema {
  const char* name;
  void* btree;
  std::uint8_t safety_level;
  std::uint8_t sync_is_set;
  void* schema;
};
struct OldHandle {
  void* vfs;
  void* statements;
  void* default_collation;
  sqlite3_mutex* mutex;
  const OldSchema* schemas;
  int schema_count;
};

// Null: it is not open. SQLITE_FCNTL_JOURNAL_POINTER gives the WAL of a database in WAL mode.
sqlite3_file* file_of(sqlite3* db, const char* schema, int pointer) {
  sqlite3_file* file = nullptr;
  if (sqlite3_file_control(db, schema, pointer, &file) != SQLITE_OK) return nullptr;
  return file != nullptr && file->pMethods != nullptr ? file : nullptr;
}

// False for a temporary database, and for one in memory.
bool has_path(sqlite3* db, const char* schema) {
  const char* const path = sqlite3_db_filename(db, schema);
  return path != nullptr && *path != '\0';
}

// Byte 18 of the header tells.
bool is_plain_wal_database(sqlite3* db, const char* schema) {
  sqlite3_file* const file = file_of(db, schema, SQLITE_FCNTL_FILE_POINTER);
  if (file == nullptr || connection_of(file) != nullptr || !has_path(db, schema)) return false;
  std::array<unsigned char, 100> header{};
  if (file->pMethods->xRead(file, header.data(), static_cast<int>(header.size()), 0) != SQLITE_OK) return false;
  return header[18] == 2;
}

bool is_locked(sqlite3* db, const char* schema) { return sqlite3_txn_state(db, schema) == SQLITE_TXN_WRITE; }

// SQLite opens a journal at the first change. Of a database in WAL mode we learn it only from its frames.
bool has_changes(sqlite3* db, const char* schema) {
  return is_locked(db, schema) && file_of(db, schema, SQLITE_FCNTL_JOURNAL_POINTER) != nullptr &&
         !is_plain_wal_database(db, schema);
}

base::Error two_databases(const std::string& name, const std::string& other) {
  return base::make_error(base::Code::kRefused,
                          "database " + name + ": this transaction has already written to " + other +
                              "; SQLite cannot commit two WAL databases atomically: write to them in two transactions");
}

// The methods of the WAL file of a plain database, with another xWrite. That file owns them until it is closed.
struct GuardedWal {
  sqlite3_io_methods methods;  // first, so that sqlite3_file::pMethods leads here
  const sqlite3_io_methods* original;
  const sqlite3* db;            // only compared
  bool is_earlier;              // than a replicated database, which may have changes that we do not know of yet
  bool may_have_frames = true;  // of the open transaction

  static GuardedWal& of(sqlite3_file* file) {
    return *reinterpret_cast<GuardedWal*>(const_cast<sqlite3_io_methods*>(file->pMethods));
  }
  static int write(sqlite3_file* file, const void* data, int amount, sqlite3_int64 offset) noexcept {
    return boundary(SQLITE_IOERR_NOMEM, [&] {
      GuardedWal& guard = of(file);
      for (ShimConnection* const writer : writers_of(guard.db, nullptr)) {
        if (writer->postponed == Postponed::kFrames) writer->postponed = Postponed::kRefused;
        if (guard.is_earlier || writer->postponed == Postponed::kRefused)
          return report(writer, two_databases(writer->name, "a plain database in WAL mode"));
      }
      guard.may_have_frames = true;
      return guard.original->xWrite(file, data, amount, offset);
    });
  }
  static int close(sqlite3_file* file) noexcept {
    const GuardedWal* const guard = &of(file);
    file->pMethods = guard->original;
    delete guard;
    return file->pMethods->xClose(file);
  }
};

// Null: the schema is no plain database in WAL mode.
GuardedWal* guard_wal(sqlite3* db, const char* schema) {
  sqlite3_file* const wal =
      is_plain_wal_database(db, schema) ? file_of(db, schema, SQLITE_FCNTL_JOURNAL_POINTER) : nullptr;
  if (wal == nullptr) return nullptr;
  if (wal->pMethods->xWrite != GuardedWal::write) {
    const sqlite3_io_methods& original = *wal->pMethods;
    // SQLite calls only the methods of version 1 on a WAL file.
    auto* const guard =
        new GuardedWal{{1, GuardedWal::close, original.xRead, GuardedWal::write, original.xTruncate, original.xSync,
                        original.xFileSize, original.xLock, original.xUnlock, original.xCheckReservedLock,
                        original.xFileControl, original.xSectorSize, original.xDeviceCharacteristics},
                       &original,
                       db,
                       false};
    wal->pMethods = &guard->methods;
  }
  GuardedWal::of(wal).db = db;
  return &GuardedWal::of(wal);
}

// `other` is another replicated database that the transaction has locked.
base::Status check_beside(const ShimConnection& connection, ShimConnection& other) {
  if (other.postponed == Postponed::kFrames) {
    other.postponed = Postponed::kRefused;
    return two_databases(connection.name, other.name);
  }
  if (other.doomed()) return other.doom_reason();  // what the transaction has read there is old
  return base::ok();
}

}  // namespace

const char* schema_name(sqlite3* db, int at) {
  if (db == nullptr) return nullptr;
  if (sqlite3_libversion_number() >= kVersionDbName) return sqlite3_db_name(db, at);
  OldHandle handle{};
  std::memcpy(&handle, db, sizeof handle);
  CHECK(handle.mutex == sqlite3_db_mutex(db));
  return at < handle.schema_count ? handle.schemas[at].name : nullptr;
}

bool has_attached_database(sqlite3* db) { return schema_name(db, kFirstAttached) != nullptr; }

bool has_one_database(sqlite3* db) {
  sqlite3_file* temporary = nullptr;
  return schema_name(db, kFirstAttached) == nullptr &&
         sqlite3_file_control(db, "temp", SQLITE_FCNTL_FILE_POINTER, &temporary) != SQLITE_OK;
}

base::Status check_single_database(ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (schema_name(db, kFirstAttached) == nullptr || sqlite3_get_autocommit(db) != 0) return base::ok();
  for (int at = 0; const char* const schema = schema_name(db, at); ++at) {
    const ShimConnection* const other = connection_of(db, schema);
    if (other == &connection || !is_locked(db, schema)) continue;
    if (other != nullptr) return two_databases(connection.name, other->name);
    if (is_plain_wal_database(db, schema)) return two_databases(connection.name, schema);
  }
  return base::ok();
}

void guard_wal_databases(ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (!has_attached_database(db)) return;
  bool is_earlier = true;
  for (int at = 0; const char* const schema = schema_name(db, at); ++at) {
    is_earlier = is_earlier && connection_of(db, schema) != &connection;
    GuardedWal* const guard = guard_wal(db, schema);
    if (guard == nullptr) continue;
    guard->is_earlier = guard->is_earlier || is_earlier;
    guard->may_have_frames = false;
  }
}

base::Result<CommitTime> choose_commit_time(ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (schema_name(db, kFirstAttached) == nullptr) return CommitTime::kNow;
  const char* earlier_change = nullptr;
  const char* later_risk = nullptr;
  int plain_files = 0;
  bool is_later = false;
  for (int at = 0; const char* const schema = schema_name(db, at); ++at) {
    ShimConnection* const other = connection_of(db, schema);
    is_later = is_later || other == &connection;
    if (other == &connection || !is_locked(db, schema)) continue;
    if (other != nullptr) HQL_TRY(check_beside(connection, *other));
    if (other != nullptr || guard_wal(db, schema) != nullptr) {
      if (is_later) later_risk = schema;
      continue;
    }
    plain_files += has_path(db, schema) ? 1 : 0;
    if (!has_changes(db, schema)) continue;
    if (!is_later) earlier_change = schema;
    // Under an open cursor we would not hear of a rollback between the phases.
    if (is_later && has_path(db, schema) && !has_open_cursor(db)) later_risk = schema;
  }
  if (later_risk == nullptr) return CommitTime::kNow;
  // Two plain files get a super-journal, from the VFS of the main database.
  const bool foreign_super_journal = plain_files > 1 && has_path(db, "main") && connection_of(db, "main") == nullptr;
  if (earlier_change == nullptr && !foreign_super_journal) return CommitTime::kAfterFirstPhase;
  return base::make_error(base::Code::kRefused,
                          "database " + connection.name + ": SQLite cannot commit it atomically between " +
                              (earlier_change != nullptr ? earlier_change : "main") + " and " + later_risk +
                              "; attach it last, or write to them in separate transactions");
}

bool follows_changed_database(const ShimConnection& connection) {
  sqlite3* const db = connection.db;
  for (int at = 0; const char* const schema = schema_name(db, at); ++at) {
    const ShimConnection* const other = connection_of(db, schema);
    if (other == &connection) break;
    if (other == nullptr && has_changes(db, schema)) return true;
  }
  return false;
}

bool may_change_other_database(const ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (!has_attached_database(db)) return false;
  if (connection_of(db, schema_name(db, 0)) != &connection) return true;  // an earlier schema has committed already
  const auto may_change = [db](const char* schema) {
    if (const ShimConnection* const other = connection_of(db, schema))
      return other->capture.committed_frame() != 0 || other->postponed != Postponed::kNo;
    const GuardedWal* const guard = guard_wal(db, schema);
    return guard != nullptr ? guard->may_have_frames : has_changes(db, schema);
  };
  for (int at = kFirstAttached; const char* const schema = schema_name(db, at); ++at)
    if (is_locked(db, schema) && may_change(schema)) return true;
  return false;
}

bool changes_plain_file(sqlite3* db) {
  if (schema_name(db, kFirstAttached) == nullptr) return false;
  for (int at = 0; const char* const schema = schema_name(db, at); ++at)
    if (connection_of(db, schema) == nullptr && has_path(db, schema) && has_changes(db, schema)) return true;
  return false;
}

}  // namespace vfs
