// See write_guess.h.
#include "vfs/snapshot/write_guess.h"

#include <algorithm>
#include <climits>
#include <functional>
#include <string_view>
#include <utility>

#include "base/text/c_locale.h"
#include "vfs/pipeline/transaction.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/running_statement.h"
#include "vfs/snapshot/call_finder.h"

namespace vfs {
namespace {

// High, because a wrong guess costs a reader some milliseconds, but a writer its transaction.
constexpr int kReadersMax = 8;
// The same once a write without a reservation was refused. If one transaction in ten writes, 8 % of those writes then have no reservation.
constexpr int kContendedReadersMax = 24;
// A connection that has not written lately looks at so many prepared statements. A driver may keep thousands.
constexpr int kStatementsMax = 128;

struct Running {
  sqlite3_stmt* writer = nullptr;  // the newest running statement that is not read-only
  sqlite3_stmt* newest = nullptr;
  int count = 0;
  int writers = 0;
};

// Without `thorough`, the search ends at a read-only statement that comes before any writer.
Running find_running(sqlite3* db, bool thorough) {
  Running running;
  int left = thorough ? INT_MAX : kStatementsMax;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (running.writer == nullptr && left-- == 0) break;
    if (sqlite3_stmt_busy(at) == 0) continue;
    if (running.count++ == 0) running.newest = at;
    if (sqlite3_stmt_readonly(at) == 0 && running.writers++ == 0) running.writer = at;
    if (running.writer == nullptr && !thorough) break;
  }
  return running;
}

// The statement behind a blob handle has no text.
const char* text_of(sqlite3_stmt* statement) { return statement != nullptr ? first_word_of(statement) : ""; }

// SQLite calls these statements writers also when they take no write lock.
bool may_only_read(const char* sql) {
  if (begins_with(sql, "PRAGMA")) return true;
  return (begins_with(sql, "CREATE") || begins_with(sql, "DROP")) && base::contains_ignoring_case(sql, "EXISTS");
}

// A statement with RETURNING can stay on a row, and any statement at another database that is busy.
// Another unfinished writer keeps the transaction open.
bool commits_in_one_step(sqlite3* db, const Running& running) {
  constexpr std::array<std::string_view, 5> kOtherVerbs = {"CREATE", "DROP", "ALTER", "REINDEX", "ANALYZE"};
  if (running.writers != 1 || sqlite3_column_count(running.writer) != 0) return false;
  const char* const sql = text_of(running.writer);
  if (sqlite3_get_autocommit(db) == 0) return begins_with(sql, "VACUUM");  // it has run a BEGIN of its own
  const auto is_first = [sql](std::string_view verb) { return begins_with(sql, verb); };
  return !has_attached_database(db) &&
         (changes_rows(sql) || std::any_of(kOtherVerbs.begin(), kOtherVerbs.end(), is_first));
}

}  // namespace

bool WriteGuess::knows(std::size_t text) const { return std::find(texts_.begin(), texts_.end(), text) != texts_.end(); }

void WriteGuess::look_at(sqlite3_stmt* statement) {
  const char* const sql = text_of(statement);
  text_ = std::hash<std::string_view>()(sql);
  note_verb(sql);
}

void WriteGuess::note_verb(const char* sql) {
  begins_ = begins_with(sql, "BEGIN");
  changes_rows_ = changes_rows(sql);
}

bool WriteGuess::is_retried(sqlite3* db) const {
  sqlite3_stmt* const writer = db != nullptr ? find_running(db, true).writer : nullptr;
  return writer != nullptr && retried_ == std::hash<std::string_view>()(text_of(writer));
}

bool WriteGuess::statement_writes(sqlite3* db) {
  const std::optional<std::size_t> retried = std::exchange(retried_, std::nullopt);
  const Running running = find_running(db, wrote_last_);
  found_ = running.writer != nullptr ? running.writer : running.newest;
  if (running.writer == nullptr && (running.count > 0 || !retried)) return false;
  look_at(running.writer);
  commits_ = commits_in_one_step(db, running);
  if (retried == text_) return true;
  if (running.writer == nullptr || may_only_read(text_of(running.writer))) return false;
  return (running.count == 1 && has_one_database(db)) || knows(text_);
}

void WriteGuess::note_upgrade(sqlite3* db) {
  const Running running = sqlite3_get_autocommit(db) != 0 ? find_running(db, true) : Running{};
  note_verb(text_of(running.writer));
  commits_ = commits_in_one_step(db, running);
}

bool WriteGuess::note_statement(sqlite3* db) {
  const Running running = find_running(db, true);
  look_at(running.writer);
  commits_ = commits_in_one_step(db, running);
  if (running.writer != nullptr && !knows(text_)) texts_[next_++ % texts_.size()] = text_;
  return running.count > 0;
}

void WriteGuess::expect(int readers) {
  expected_ = readers;
  shared_.store(readers);
}

void WriteGuess::note_write(base::Micros now) {
  if (std::exchange(wrote_, true) || began_ == 0) return;
  contended_ = expected_ > (contended_ ? 0 : kReadersMax);
  // A slower transaction would have lost its reservation.
  expect(now - began_ >= kReservationMax ? 0 : contended_ ? kContendedReadersMax : kReadersMax);
}

void WriteGuess::note_refused_upgrade() {
  if (began_ == 0 || expected_ == 0) return;
  contended_ = true;
  expect(kContendedReadersMax);
}

void WriteGuess::end_snapshot() {
  if (began_ != 0 && !wrote_ && expected_ > 0) expect(expected_ - 1);
  began_ = 0;
  wrote_last_ = std::exchange(wrote_, false);
}

}  // namespace vfs
