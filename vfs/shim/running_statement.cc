// See running_statement.h.
#include "vfs/shim/running_statement.h"

#include <unwind.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/c_locale.h"
#include "base/text/sql_token.h"

namespace vfs {
namespace {

// Up to here sqlite3_step() forgets the last row before it continues. Later versions do so at its end.
constexpr int kVersionRowStaysInStep = 3041000;
// From the VFS up to sqlite3_step() there are about 15, and up to sqlite3_sleep() about 5.
constexpr int kFramesMax = 64;
constexpr int kSleepFramesMax = 12;

template <class Routine>
_Unwind_Ptr address_of(Routine* routine) {
  return reinterpret_cast<_Unwind_Ptr>(routine);
}

// Whether the innermost of `routines` on the stack is the first one. False also when the stack does not tell.
bool is_inside_first(std::initializer_list<_Unwind_Ptr> routines, int frames_max) {
  struct Search {
    std::initializer_list<_Unwind_Ptr> routines;
    int frames_left;
    bool found = false;
  } search{routines, frames_max};
  const auto look = [](_Unwind_Context* frame, void* argument) {
    auto& state = *static_cast<Search*>(argument);
    const auto* const routine = std::find(state.routines.begin(), state.routines.end(), _Unwind_GetRegionStart(frame));
    state.found = routine == state.routines.begin();
    return routine != state.routines.end() || --state.frames_left == 0 ? _URC_END_OF_STACK : _URC_NO_REASON;
  };
  _Unwind_Backtrace(look, &search);
  return search.found;
}

// Whether the innermost of SQLite's calls that commit or checkpoint is sqlite3_step().
bool is_inside_step() {
  return is_inside_first({address_of(sqlite3_step), address_of(sqlite3_reset), address_of(sqlite3_finalize)},
                         kFramesMax);
}

// A writing statement that still has a row while its transaction commits is being reset.
bool is_being_reset(sqlite3_stmt* statement) {
  if (sqlite3_data_count(statement) == 0) return false;
  return sqlite3_libversion_number() < kVersionRowStaysInStep || !is_inside_step();
}

bool commits(sqlite3* db) { return db != nullptr && sqlite3_get_autocommit(db) != 0; }

// Nothing: no statement writes.
// The statement behind a blob handle has no columns, and it is the only kind without SQL. While it is busy, a failure
// is either returned by a blob function or by the close, or it also undoes the write of the blob.
std::optional<CommitCaller> running_writer(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0 || sqlite3_stmt_readonly(at) != 0) continue;
    if (sqlite3_sql(at) == nullptr) return CommitCaller::kBlob;
    return is_being_reset(at) ? CommitCaller::kReset : CommitCaller::kOther;
  }
  return std::nullopt;
}

}  // namespace

const char* skip_space(const char* sql) {
  if (*sql >= 'A' && *sql <= 'z') return sql;  // the usual case must not measure a long text
  return base::without_leading_space(sql).data();
}

bool begins_with(const char* sql, std::string_view keyword) {
  return sqlite3_strnicmp(sql, keyword.data(), static_cast<int>(keyword.size())) == 0;
}

bool checkpoint_is_automatic(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    const char* const sql = sqlite3_sql(at);
    if (sql != nullptr && base::contains_ignoring_case(sql, "wal_checkpoint")) return false;
  }
  return is_inside_step();
}

bool is_inside_sleep() {
  return is_inside_first({address_of(sqlite3_sleep), address_of(sqlite3_step)}, kSleepFramesMax);
}

bool has_running_statement(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0) return true;
  return false;
}

sqlite3_stmt* only_running_statement(sqlite3* db) {
  sqlite3_stmt* running = nullptr;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && std::exchange(running, at) != nullptr) return nullptr;
  return running;
}

const char* first_word_of(sqlite3_stmt* statement) {
  const char* const sql = sqlite3_sql(statement);
  const char* text = skip_space(sql != nullptr ? sql : "");
  while (*text == ';') text = skip_space(text + 1);
  return text;
}

bool has_reading_blob(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && sqlite3_stmt_readonly(at) != 0 && sqlite3_sql(at) == nullptr) return true;
  return false;
}

bool has_open_cursor(sqlite3* db) {
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at))
    if (sqlite3_stmt_busy(at) != 0 && sqlite3_stmt_readonly(at) != 0 && sqlite3_data_count(at) > 0) return true;
  return false;
}

bool keeps_snapshot(sqlite3* db) {
  return has_open_cursor(db) || (has_running_statement(db) && only_running_statement(db) == nullptr);
}

CommitCaller commit_statement_kind(sqlite3_stmt* statement) {
  const char* const sql = first_word_of(statement);
  if (begins_with(sql, "RELEASE")) return CommitCaller::kRelease;
  return begins_with(sql, "COMMIT") || begins_with(sql, "END") ? CommitCaller::kCommit : CommitCaller::kOther;
}

CommitCaller running_commit_statement(sqlite3* db) {
  CommitCaller caller = CommitCaller::kOther;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    const CommitCaller kind = commit_statement_kind(at);
    if (kind == CommitCaller::kRelease) return kind;
    if (kind == CommitCaller::kCommit) caller = kind;
  }
  return caller;
}

CommitCaller commit_caller(sqlite3* db) {
  if (!commits(db)) return CommitCaller::kOther;
  const std::optional<CommitCaller> writer = running_writer(db);
  return writer ? *writer : running_commit_statement(db);
}

bool driver_ignores_commit(sqlite3* db) {
  return commits(db) && running_writer(db).value_or(CommitCaller::kOther) != CommitCaller::kOther;
}

}  // namespace vfs
