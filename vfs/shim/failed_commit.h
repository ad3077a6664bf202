// What a program is told when its commit fails (ARCHITECTURE 5.1; docs/internals/sqlite.md, "Result codes"). SQL threads.
//
//   who commits                          a failure with a BUSY code
//   COMMIT, failed_commit=rollback       BUSY with our number, and SQLite rolls back
//   COMMIT, failed_commit=open; RELEASE  plain SQLITE_BUSY, and the transaction stays open. It has no lock and can never
//                                        commit. After some repeats: HQL_LOST_WRITE, and SQLite rolls back
//   sqlite3_reset(), a blob handle       any failure: the next lock call reports it, or the process ends (lost_write=exit)
#pragma once

#include <optional>
#include <utility>

#include "base/result.h"

namespace vfs {

class ShimConnection;

struct CommitFailure {
  bool keeps_open = false;  // failed_commit=open
  bool exits = false;       // lost_write=exit

  bool told = false;                  // SQLite has got an error from the WAL of this transaction
  std::optional<base::Error> cause;   // why the transaction, which is still open, cannot commit
  int repeats = 0;                    // of its commit
  std::optional<base::Error> untold;  // a failure that no call could report; the next lock call does
  bool rollback_failed = false;       // and no transaction has begun since

  // Signs that the driver does not always keep a transaction open.
  bool uses_autocommit = false;  // the connection has changed rows outside a transaction
  bool has_queried = false;      // outside a transaction, since the last write transaction began
  bool was_deferred = false;     // the last write transaction began without the write lock
  bool follows_query = false;    // `has_queried` at its begin

  void note_explicit_write(bool is_deferred) {
    was_deferred = is_deferred;
    follows_query = std::exchange(has_queried, false);
  }

  void begin_transaction() {
    told = false;
    rollback_failed = false;
    cause.reset();
    repeats = 0;
  }
};

// Before a write outside a transaction. A driver that always keeps a transaction open (JDBC, Python's autocommit=False) sends no BEGIN
// after a failed ROLLBACK. Its writes would then commit one by one, so they are refused. Such a driver needs failed_commit=open,
// sends a deferred BEGIN, and runs nothing between its transactions. Any other connection may write. Returns a SQLite code.
int check_autocommit_write(ShimConnection& connection, bool changes_rows);
// Returns the code of an operation on the WAL, as SQLite must get it.
int wal_code(ShimConnection& connection, int code);
// The same where SQLite cannot keep the transaction open any more: after the first phase of its commit.
int final_commit_code(ShimConnection& connection, int code);
// For another commit frame of a transaction that has a `cause`. Returns a code for wal_code().
int refuse_repeated_commit(ShimConnection& connection, const base::Error& cause);

}  // namespace vfs
