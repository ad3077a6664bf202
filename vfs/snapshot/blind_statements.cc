// See blind_statements.h.
#include "vfs/snapshot/blind_statements.h"

#include <array>
#include <cstring>
#include <utility>

#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

constexpr std::size_t kKnownMax = 256;
constexpr std::size_t kTextMax = std::size_t{16} << 10;  // a longer one has many rows, and gains little
constexpr int kCookieOffset = 40;                        // in page 1; no pending layer changes it

// Null when there are several.
sqlite3_stmt* only_running(sqlite3* db) {
  sqlite3_stmt* running = nullptr;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && std::exchange(running, at) != nullptr) return nullptr;
  return running;
}

}  // namespace

std::shared_ptr<BlindStatements> ShimDatabase::blind_statements() {
  const base::MutexLock lock(blind_mutex_);
  std::shared_ptr<BlindStatements> shared = blind_.lock();
  if (shared == nullptr) blind_ = shared = std::make_shared<BlindStatements>();
  return shared;
}

bool BlindStatements::load_schema(const ShimConnection& connection, std::uint32_t cookie) {
  if (cookie_ == cookie) return true;
  cookie_.reset();
  known_.clear();
  if (db_ == nullptr) {
    const std::string uri =
        "file:" + connection.name + "?vfs=hiqlite&node=" + std::to_string(connection.node->binding().id.value);
    sqlite3* db = nullptr;
    // It only reads. But on a read-only connection SQLite would load no CHECK constraints, and new versions no triggers.
    const int rc =
        sqlite3_open_v2(uri.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI | SQLITE_OPEN_PRIVATECACHE, kVfsName);
    base::Connection opened(db);
    if (rc != SQLITE_OK) return false;
    db_ = std::move(opened);
  }
  if (sqlite3_exec(db_.get(), "SELECT 1 FROM sqlite_schema LIMIT 1", nullptr, nullptr, nullptr) != SQLITE_OK)
    return false;
  const base::Compiled version = base::compile(db_.get(), "PRAGMA schema_version");
  if (version == nullptr || sqlite3_step(version.get()) != SQLITE_ROW) return false;
  // Another version may be newer than the schema that was just loaded.
  if (static_cast<std::uint32_t>(sqlite3_column_int(version.get(), 0)) == cookie) cookie_ = cookie;
  return cookie_.has_value();
}

Blindness BlindStatements::classify(const ShimConnection& connection, const char* sql, bool foreign_keys,
                                    std::uint32_t cookie) {
  const base::MutexLock lock(mutex_);
  if (!load_schema(connection, cookie)) return Blindness::kNone;
  std::string key = foreign_keys ? "1" : "0";
  key += sql;
  if (const auto found = known_.find(key); found != known_.end()) return found->second;
  if (known_.size() == kKnownMax) known_.clear();
  return known_[std::move(key)] = blindness_of(db_.get(), sql, foreign_keys);
}

Blindness blindness_of_running(ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (db == nullptr || sqlite3_get_autocommit(db) == 0 || connection_of(db, "main") != &connection)
    return Blindness::kNone;
  // A temporary trigger may read anything, and a temporary table hides the one of its name.
  sqlite3_file* temporary = nullptr;
  if (sqlite3_file_control(db, "temp", SQLITE_FCNTL_FILE_POINTER, &temporary) == SQLITE_OK) return Blindness::kNone;
  const char* const sql = sqlite3_sql(only_running(db));
  if (sql == nullptr || ::strnlen(sql, kTextMax) == kTextMax) return Blindness::kNone;

  const NodeUse use(*connection.node);
  std::array<std::byte, 4> cookie{};
  if (!use || connection.pin.read(connection.wal, 1, cookie.data(), cookie.size(), kCookieOffset) != SQLITE_OK)
    return Blindness::kNone;
  int foreign_keys = 1;
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys);
  if (connection.blind == nullptr) connection.blind = connection.database->blind_statements();
  return connection.blind->classify(connection, sql, foreign_keys != 0, base::load_be32(cookie.data()));
}

}  // namespace vfs
