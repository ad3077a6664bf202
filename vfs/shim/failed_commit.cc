// See failed_commit.h.
#include "vfs/shim/failed_commit.h"

#include <sysexits.h>
#include <unistd.h>

#include <string>

#include "base/log.h"
#include "base/os/output.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// So often a commit may be repeated in vain. A program that gives up after a few attempts still has a transaction to roll back.
constexpr int kRepeatsMax = 5;

bool is_busy_code(int code) { return (code & 0xff) == SQLITE_BUSY; }

// Why an operation on the WAL has failed: the error that was reported with it, or else SQLite's own code.
base::Error cause_of(ShimConnection& connection, int code) {
  constexpr int kFirstOfOurs = 64;  // SQLite's own extended codes have smaller numbers
  if (code >> 8 >= kFirstOfOurs || is_busy_code(code)) return connection.last_error();
  return base::make_error((code & 0xff) == SQLITE_FULL ? base::Code::kFull : base::Code::kIo,
                          "database " + connection.name + ": its WAL cannot be written or read (SQLite code " +
                              std::to_string(code) + "); nothing was written");
}

// After any other code, RELEASE would leave its savepoint open and empty, and the next RELEASE would succeed.
bool expects_open_transaction(const ShimConnection& connection, CommitCaller caller) {
  return caller == CommitCaller::kRelease || (caller == CommitCaller::kCommit && connection.failure.keeps_open);
}

int report_rollback(ShimConnection& connection, const base::Error& cause) {
  return report(&connection, base::make_error(base::Code::kLostWrite,
                                              "database " + connection.name +
                                                  ": the transaction cannot commit and was rolled back; run all of it "
                                                  "again, and after a RELEASE send ROLLBACK first. Cause: " +
                                                  base::to_string(cause)));
}

// BEGIN IMMEDIATE has the write lock in every replicated database of the handle.
int keep_open(ShimConnection& connection, const base::Error& cause) {
  for (ShimConnection* const writer : writers_of(connection.db, nullptr)) {
    if (!writer->failure.cause) writer->failure.cause = cause;
    writer->failure.told = true;
    writer->capture.release_hold();
    writer->lock.release();
  }
  base::Error told = cause;
  told.message += ". This transaction can no longer commit: send ROLLBACK, and run all of it again";
  return note(&connection, told, SQLITE_BUSY);
}

// The text is written whatever the log level is. No exit handler runs, because this thread is inside SQLite.
[[noreturn]] void end_process(const base::Error& loss) {
  const std::string text = base::to_string(loss) +
                           ". The driver would report success, so the process ends; `hiqlite run --lost-write error` "
                           "or lost_write=error lets it go on\n";
  base::write_output(STDERR_FILENO, text);
  base::flush_output();
  ::_exit(EX_IOERR);  // tidy: allow(exit) the host has asked for it with lost_write=exit
}

void note_ignored_failure(ShimConnection& connection, CommitCaller caller, int code) {
  if (caller != CommitCaller::kReset && caller != CommitCaller::kBlob) return;
  const base::Error cause = cause_of(connection, code);
  if (cause.code == base::Code::kCommitted) return;
  const std::string what = caller == CommitCaller::kReset ? "a statement with RETURNING was reset before it ended"
                                                          : "a blob handle was closed";
  const base::Error loss = base::make_error(
      cause.code == base::Code::kUnknownOutcome ? cause.code : base::Code::kLostWrite,
      "database " + connection.name + ": " + what + ", and its commit then failed: " + base::to_string(cause));
  if (caller == CommitCaller::kReset && connection.failure.exits) end_process(loss);
  base::tell_once(base::to_string(loss));  // the connection may be closed before its next statement
  connection.failure.untold = loss;
}

}  // namespace

int check_autocommit_write(ShimConnection& connection, bool changes_rows) {
  CommitFailure& failure = connection.failure;
  if (failure.keeps_open && failure.rollback_failed && failure.was_deferred) {
    const std::string what = "database " + connection.name +
                             ": a failed ROLLBACK has ended the last transaction (pipeline=full), so this write ";
    if (!failure.uses_autocommit && !failure.follows_query)
      return report(&connection, base::make_error(base::Code::kLostWrite,
                                                  what + "would commit by itself; nothing was written, send BEGIN "
                                                         "first or open a new connection"));
    base::tell_once("hiqlite: " + what +
                    "commits by itself; a driver that expects an open transaction needs a new connection");
  }
  failure.uses_autocommit = failure.uses_autocommit || changes_rows;
  return SQLITE_OK;
}

int wal_code(ShimConnection& connection, int code) {
  // In a forked child the transaction is the parent's, which may still commit it.
  if (code == SQLITE_OK || !connection.lock.is_writing() || connection.node->inherited()) return code;
  connection.failure.told = true;
  const bool stays_open = is_busy_code(code) && expects_open_transaction(connection, commit_caller(connection.db)) &&
                          !follows_changed_database(connection);
  return stays_open ? keep_open(connection, cause_of(connection, code)) : final_commit_code(connection, code);
}

int final_commit_code(ShimConnection& connection, int code) {
  if (code == SQLITE_OK) return code;
  const CommitCaller caller = commit_caller(connection.db);
  // A blob handle keeps its page, also of a failed commit. Only after an I/O error does SQLite refuse to read that page.
  const bool blob_reads_on =
      (connection.postponed == Postponed::kUnlocked || connection.view.base_failed) && has_reading_blob(connection.db);
  if (is_busy_code(code) && (blob_reads_on || expects_open_transaction(connection, caller)))
    return report_rollback(connection, cause_of(connection, code));
  note_ignored_failure(connection, caller, code);
  return code;
}

int refuse_repeated_commit(ShimConnection& connection, const base::Error& cause) {
  return ++connection.failure.repeats <= kRepeatsMax ? note(&connection, cause, code_of(cause))
                                                     : report_rollback(connection, cause);
}

}  // namespace vfs
