// See write_guess.h.
#include "vfs/snapshot/write_guess.h"

#include <algorithm>
#include <functional>
#include <string_view>

namespace vfs {
namespace {

// The statement behind a blob handle has no text.
std::size_t hash_of(sqlite3_stmt* statement) {
  const char* const sql = sqlite3_sql(statement);
  return std::hash<std::string_view>()(sql != nullptr ? sql : "");
}

}  // namespace

bool WriteGuess::knows(std::size_t text) const { return std::find(texts_.begin(), texts_.end(), text) != texts_.end(); }

bool WriteGuess::is_coming(sqlite3* db, bool retries) const {
  bool any = false;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    if (sqlite3_stmt_readonly(at) == 0 && knows(hash_of(at))) return true;
    any = true;
  }
  return retries && !any;
}

bool WriteGuess::note(sqlite3* db) {
  bool any = false;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    any = true;
    if (sqlite3_stmt_readonly(at) != 0) continue;
    if (const std::size_t text = hash_of(at); !knows(text)) texts_[next_++ % texts_.size()] = text;
  }
  return any;
}

}  // namespace vfs
