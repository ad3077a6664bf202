// WriteGuess: whether a connection that begins to read will write. SQLite takes its read lock first, but a writer needs the
// write lock before its snapshot is chosen. A wrong guess is safe either way (docs/internals/sqlite.md, "Locks").
//
// - A statement that writes asks for the write lock next. With several databases, we go by the statements that have asked before.
// - A transaction that reads first (BEGIN; SELECT; UPDATE) cannot wait later, because what it has read would be old. We expect
//   it to do what the transactions before it did, as disk schedulers do (anticipatory scheduling, Iyer and Druschel, SOSP 2001).
//
// The thread of its connection uses it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <optional>

#include "base/ids.h"
#include "base/sqlite.h"

namespace vfs {

class WriteGuess {
 public:
  // `shared`: LocalWriters::expected.
  explicit WriteGuess(std::atomic<int>& shared) : shared_(shared), expected_(shared.load()) {}

  // --- a snapshot begins ---
  // Whether the running statement asks for the write lock next.
  bool statement_writes(sqlite3* db);
  // The statement that statement_writes() has just found, or null.
  [[nodiscard]] sqlite3_stmt* found() const { return found_; }
  // Whether the running statement is that of note_busy().
  [[nodiscard]] bool is_retried(sqlite3* db) const;
  [[nodiscard]] bool transaction_writes() const { return expected_ > 0; }
  void begin_transaction(base::Micros now) { began_ = now; }
  // No reservation was to be had. The next transactions do not wait for one.
  void give_up() { expect(0); }

  // --- SQLite asks for the write lock ---
  void note_write(base::Micros now);
  // If statement_writes() has not foreseen it. False: no statement runs, so this is sqlite3_backup_step().
  bool note_statement(sqlite3* db);
  // Instead, if the handle has a transaction or a cursor already.
  void note_upgrade(sqlite3* db);
  // That transaction has not got the lock, or its snapshot was old.
  void note_refused_upgrade();
  // The statement will ask again, if there is a busy handler.
  void note_busy() { retried_ = text_; }
  // Whether the statement that asks is BEGIN.
  [[nodiscard]] bool statement_begins() const { return begins_; }
  // In autocommit mode: whether it is INSERT, UPDATE or DELETE.
  [[nodiscard]] bool statement_changes_rows() const { return changes_rows_; }
  // Whether the transaction ends inside the call of sqlite3_step() that asks.
  [[nodiscard]] bool statement_commits() const { return commits_; }

  void end_snapshot();

 private:
  void expect(int readers);
  [[nodiscard]] bool knows(std::size_t text) const;
  void look_at(sqlite3_stmt* statement);
  void note_verb(const char* sql);

  std::atomic<int>& shared_;
  int expected_;             // so many transactions may only read before we expect no write any more
  base::Micros began_ = 0;   // when the open explicit transaction began to read; 0: none is open
  bool wrote_ = false;       // on this snapshot
  bool wrote_last_ = false;  // on the snapshot before
  bool contended_ = false;   // a write was refused, and the writes since then were all expected
  bool begins_ = false;
  bool changes_rows_ = false;
  bool commits_ = false;
  sqlite3_stmt* found_ = nullptr;
  std::size_t text_ = 0;  // hash of the statement that asks
  std::optional<std::size_t> retried_;
  std::array<std::size_t, 16> texts_{};  // of statements that have asked
  std::size_t next_ = 0;
};

}  // namespace vfs
