// WriteGuess: whether the statement that begins to read is about to ask for the write lock. SQLite takes its read lock
// first, and a writer must have its turn before its snapshot is chosen. We go by the statements that have asked before.
// A wrong guess is safe either way (docs/internals/sqlite.md, "Locks"). The thread of its connection uses it.
#pragma once

#include <array>
#include <cstddef>

#include "base/sqlite.h"

namespace vfs {

class WriteGuess {
 public:
  // Looks at every prepared statement of `db`, so ask only when the connection has written lately.
  // `retries`: the last lock was busy. Then a call without a statement counts too, such as sqlite3_backup_step().
  [[nodiscard]] bool is_coming(sqlite3* db, bool retries) const;
  // SQLite asks for the write lock before it has read anything. False: no statement runs, so this is sqlite3_backup_step().
  bool note(sqlite3* db);

 private:
  [[nodiscard]] bool knows(std::size_t text) const;

  std::array<std::size_t, 16> texts_{};  // hashes
  std::size_t next_ = 0;
};

}  // namespace vfs
