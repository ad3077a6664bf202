// See self_contained.h.
#include "vfs/snapshot/self_contained.h"

#include <array>
#include <cstring>
#include <utility>

#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"
#include "vfs/shim/sqlite_fields.h"

namespace vfs {
namespace {

constexpr std::size_t kKnownBytesMax = std::size_t{1} << 20;
constexpr std::size_t kKnownOverhead = 192;              // about what an answer takes besides its key and its names
constexpr std::size_t kTextMax = std::size_t{64} << 10;  // a longer one takes more time to compile again than it saves
constexpr int kCookieOffset = 40;                        // in page 1; no pending layer changes it

// Null after an error.
base::Connection open_beside(const ShimConnection& connection) {
  const std::string uri =
      "file:" + connection.name + "?vfs=hiqlite&node=" + std::to_string(connection.node->binding().id.value);
  sqlite3* db = nullptr;
  const int rc =
      sqlite3_open_v2(uri.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI | SQLITE_OPEN_PRIVATECACHE, kVfsName);
  base::Connection opened(db);
  if (rc != SQLITE_OK) opened.reset();
  return opened;
}

// The text of the running statement, if that is all that its transaction will do, and it returns no rows. Otherwise null.
const char* whole_transaction(const ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (db == nullptr || sqlite3_get_autocommit(db) == 0 || connection_of(db, "main") != &connection) return nullptr;
  // A temporary trigger may call anything, and a temporary table hides the one of its name.
  if (SqliteFields::may_have_temporary_objects(db)) return nullptr;
  sqlite3_stmt* const running = only_running_statement(db);
  return sqlite3_column_count(running) == 0 ? sqlite3_sql(running) : nullptr;
}

}  // namespace

KnownCalls::Calls KnownCalls::find(const std::string& key) {
  const base::MutexLock lock(mutex_);
  const auto found = calls_.find(key);
  return found != calls_.end() ? found->second : nullptr;
}

void KnownCalls::add(std::string key, Calls calls) {
  const base::MutexLock lock(mutex_);
  if (bytes_ > kKnownBytesMax) {
    calls_.clear();
    bytes_ = 0;
  }
  bytes_ += kKnownOverhead + key.size() + (*calls ? (*calls)->capacity() * sizeof(std::size_t) : 0);
  calls_.emplace(std::move(key), std::move(calls));
}

std::shared_ptr<SharedCallFinder> ShimDatabase::call_finder() {
  const base::MutexLock lock(finder_mutex_);
  std::shared_ptr<SharedCallFinder> shared = finder_.lock();
  if (shared == nullptr) finder_ = shared = std::make_shared<SharedCallFinder>();
  return shared;
}

KnownCalls::Calls WriteClassifier::calls_of(ShimConnection& connection, const char* sql) {
  std::array<std::byte, 4> bytes{};
  if (connection.pin.read(connection.wal, 1, bytes.data(), bytes.size(), kCookieOffset) != SQLITE_OK) return nullptr;
  const std::uint32_t cookie = base::load_be32(bytes.data());
  int enforced = 1;
  sqlite3_db_config(connection.db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforced);
  std::string key =
      std::to_string(connection.database_id.value) + " " + std::to_string(cookie) + (enforced != 0 ? "+" : "-") + sql;
  KnownCalls& known = connection.node->known_calls();
  if (KnownCalls::Calls calls = known.find(key)) return calls;

  if (shared_ == nullptr) shared_ = connection.database->call_finder();
  const base::MutexLock lock(shared_->mutex);
  if (!shared_->finder)
    if (base::Connection db = open_beside(connection)) shared_->finder.emplace(std::move(db));
  if (!shared_->finder || !shared_->finder->load_schema(cookie)) return nullptr;
  KnownCalls::Calls calls = std::make_shared<const std::optional<NameSet>>(
      shared_->finder->calls_of(sql, enforced != 0 ? CallFinder::ForeignKeys::kOn : CallFinder::ForeignKeys::kOff));
  known.add(std::move(key), calls);
  return calls;
}

bool WriteClassifier::is_self_contained(ShimConnection& connection) {
  const char* const sql = whole_transaction(connection);
  if (sql == nullptr || ::strnlen(sql, kTextMax) == kTextMax || !changes_rows(sql)) return false;
  const SqliteFields* const fields = SqliteFields::of_host();
  const KnownCalls::Calls calls = fields != nullptr ? calls_of(connection, sql) : nullptr;
  if (calls == nullptr || !*calls) return false;
  sqlite3* const db = connection.db;
  if (const std::size_t count = fields->function_count(db); count != function_count_) {
    functions_ = name_set(fields->added_functions(db));
    function_count_ = count;
  }
  return !have_common_name(**calls, functions_) && !have_common_name(name_set(fields->added_collations(db)), **calls);
}

}  // namespace vfs
