// See kv_file.h.
#include "exec/kv_file.h"

#include <sys/stat.h>

#include <filesystem>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "base/text/c_locale.h"
#include "exec/rows.h"

namespace exec {
namespace {

constexpr std::size_t kRowsRead = 1000;  // at a time
constexpr int kBusyMs = 1000;            // a stop waits that long for somebody who writes into the file

// `time`: milliseconds since 1970 * 65536, and a count (kv/entry.h).
constexpr char kStoreSchema[] =
    "PRAGMA journal_mode=WAL;"
    "PRAGMA synchronous=NORMAL;"
    "CREATE TABLE IF NOT EXISTS entries(key TEXT PRIMARY KEY, value, time INTEGER NOT NULL, node INTEGER NOT NULL, "
    "expires_ms INTEGER NOT NULL, copies INTEGER NOT NULL, removed INTEGER NOT NULL) WITHOUT ROWID;";

// Null: no entry that a node may have, because somebody has changed the file.
kv::SharedEntry entry_of(sqlite3_stmt* row) {
  auto entry = std::make_shared<kv::Entry>();
  base::Value key = value_at(row, 0);
  if (!std::holds_alternative<std::string>(key)) return nullptr;
  entry->key = std::get<std::string>(std::move(key));
  entry->value = value_at(row, 1);
  entry->version = {static_cast<std::uint64_t>(sqlite3_column_int64(row, 2)),
                    base::NodeId(static_cast<std::uint64_t>(sqlite3_column_int64(row, 3)))};
  entry->expires_ms = static_cast<std::uint64_t>(sqlite3_column_int64(row, 4));
  const std::int64_t copies = sqlite3_column_int64(row, 5);
  entry->copies = static_cast<std::uint8_t>(copies);
  entry->removed = sqlite3_column_int(row, 6) != 0;
  const bool good = kv::is_valid(*entry) && copies == entry->copies;
  return good ? entry : nullptr;
}

}  // namespace

KvFile::KvFile(std::string folder, base::ThreadLane::FailureHandler on_failure)
    : folder_(std::move(folder)),
      lane_(base::ThreadLane::start("hql-kv", std::move(on_failure), base::ThreadLane::Urgency::kPatient)) {}

base::Error KvFile::error() const { return base::sqlite_error(db_.get(), folder_ + "/store.db"); }

base::Status KvFile::open() {
  if (db_ != nullptr) return {};
  if (::mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST)
    return base::make_error(base::Code::kIo, "cannot create " + folder_ + ": " + base::errno_text(errno));
  sqlite3* raw = nullptr;
  const int rc =
      sqlite3_open_v2((folder_ + "/store.db").c_str(), &raw, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "unix");
  db_.reset(raw);
  if (rc == SQLITE_OK) sqlite3_busy_timeout(raw, kBusyMs);  // somebody may look at it
  if (rc == SQLITE_OK && sqlite3_exec(raw, kStoreSchema, nullptr, nullptr, nullptr) == SQLITE_OK) return {};
  base::Error why = error();
  db_.reset();
  return why;
}

// After an error the file may be damaged, and nobody may trust what it has. Not when somebody else was only writing into it.
base::Status KvFile::judged(base::Status result) {
  doubtful_ = !result && (result.error().sqlite_code & 0xff) != SQLITE_BUSY;
  return result;
}

void KvFile::load(std::function<void(std::vector<kv::SharedEntry>)> some, std::function<void(base::Status)> done) {
  lane_->post([this, some = std::move(some), done = std::move(done)] { done(judged(read(some))); });
}

base::Status KvFile::read(const std::function<void(std::vector<kv::SharedEntry>)>& some) {
  HQL_TRY(open());
  const base::Compiled all =
      base::compile(db_.get(), "SELECT key, value, time, node, expires_ms, copies, removed FROM entries");
  if (all == nullptr) return error();
  std::vector<kv::SharedEntry> entries;
  int rc = SQLITE_ROW;
  while ((rc = sqlite3_step(all.get())) == SQLITE_ROW) {
    entries.push_back(entry_of(all.get()));
    if (entries.back() == nullptr)
      return base::make_error(base::Code::kCorrupt, folder_ + "/store.db has a row that no node has written");
    if (entries.size() == kRowsRead) some(std::exchange(entries, {}));
  }
  some(std::move(entries));
  if (rc != SQLITE_DONE) return error();
  return {};
}

void KvFile::write(kv::Changes changes, std::function<void(base::Status)> done) {
  lane_->post([this, changes = std::move(changes), done = std::move(done)] { done(judged(write_group(changes))); });
}

base::Status KvFile::write_group(const kv::Changes& changes) {
  if (changes.afresh && doubtful_) {
    db_.reset();
    std::error_code gone;
    for (const char* suffix : {"", "-wal", "-shm"}) std::filesystem::remove(folder_ + "/store.db" + suffix, gone);
  }
  HQL_TRY(open());
  base::Status written = write_rows(changes);
  if (!written && sqlite3_get_autocommit(db_.get()) == 0)
    sqlite3_exec(db_.get(), "ROLLBACK", nullptr, nullptr, nullptr);
  return written;
}

// The last change of a key is the only one that counts.
base::Status KvFile::write_rows(const kv::Changes& changes) {
  sqlite3* const db = db_.get();
  const char* const begin = changes.afresh ? "BEGIN IMMEDIATE; DELETE FROM entries" : "BEGIN IMMEDIATE";
  if (sqlite3_exec(db, begin, nullptr, nullptr, nullptr) != SQLITE_OK) return error();
  const base::Compiled put = base::compile(db, "INSERT OR REPLACE INTO entries VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7)");
  const base::Compiled erase = base::compile(db, "DELETE FROM entries WHERE key = ?1");
  if (put == nullptr || erase == nullptr) return error();
  std::unordered_set<std::string_view> written;
  for (auto change = changes.list.rbegin(); change != changes.list.rend(); ++change) {
    const kv::Entry& entry = *change->entry;
    if (!written.insert(entry.key).second) continue;
    sqlite3_stmt* const row = change->erased ? erase.get() : put.get();
    sqlite3_bind_text(row, 1, entry.key.data(), static_cast<int>(entry.key.size()), SQLITE_STATIC);
    if (!change->erased) {
      bind_value(row, 2, entry.value);
      sqlite3_bind_int64(row, 3, static_cast<sqlite3_int64>(entry.version.time));
      sqlite3_bind_int64(row, 4, static_cast<sqlite3_int64>(entry.version.node.value));
      sqlite3_bind_int64(row, 5, static_cast<sqlite3_int64>(entry.expires_ms));
      sqlite3_bind_int(row, 6, entry.copies);
      sqlite3_bind_int(row, 7, entry.removed ? 1 : 0);
    }
    const int rc = sqlite3_step(row);
    sqlite3_reset(row);
    if (rc != SQLITE_DONE) return error();
  }
  if (sqlite3_exec(db, "COMMIT", nullptr, nullptr, nullptr) != SQLITE_OK) return error();
  return {};
}

}  // namespace exec
