// See confirmation.h.
#include "vfs/snapshot/confirmation.h"

#include "base/log.h"
#include "vfs/boundary.h"
#include "vfs/shim/held_commit.h"
#include "vfs/shim/last_error.h"
#include "vfs/shim/other_databases.h"
#include "vfs/shim/running_statement.h"
#include "vfs/shim/shim_connection.h"
#include "vfs/shim/sqlite_fields.h"

namespace vfs {
namespace {

// These errors say nothing about rows. After SQLITE_SCHEMA, SQLite runs the statement again.
bool holds_on_any_rows(int code) {
  const int primary = code & 0xff;
  return primary == SQLITE_BUSY || primary == SQLITE_SCHEMA || primary == SQLITE_INTERRUPT || primary == SQLITE_NOMEM ||
         primary == SQLITE_IOERR;
}

// The statement whose error or ROLLBACK ends the transaction.
struct Ending {
  sqlite3_stmt* statement = nullptr;  // null: a commit, a close, or it cannot be told
  int code = SQLITE_OK;
};

// Another statement that is still running can only have been busy.
Ending find_ending(sqlite3* db, const SqliteFields* fields) {
  Ending ending;
  if (fields == nullptr) return ending;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    const int code = fields->result_of(at);
    if (code == SQLITE_OK && !begins_with(first_word_of(at), "ROLLBACK")) continue;
    ending = {at, code};
    if ((code & 0xff) != SQLITE_BUSY) break;
  }
  return ending;
}

// Whether SQLite rolls back because the commit has failed in another database. Plain SQLITE_BUSY leaves a transaction open.
bool commit_has_failed(sqlite3* db) {
  const SqliteFields* const fields = SqliteFields::of_host();
  if (fields == nullptr) return false;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0 || commit_statement_kind(at) == CommitCaller::kOther) continue;
    if (const int code = fields->result_of(at); code != SQLITE_OK && code != SQLITE_BUSY) return true;
  }
  return false;
}

}  // namespace

bool rolls_back_under_reader(const ShimConnection& connection) {
  if (!keeps_snapshot(connection.db)) return false;
  const int code = boundary(SQLITE_OK, [&] { return find_ending(connection.db, SqliteFields::of_host()).code & 0xff; });
  return code != SQLITE_OK && code != SQLITE_BUSY && code != SQLITE_CONSTRAINT;  // OR FAIL commits
}

void stop_open_readers(ShimConnection& connection) {
  if (!keeps_snapshot(connection.db)) return;
  sqlite3_interrupt(connection.db);
  sqlite3_db_release_memory(connection.db);  // sqlite3_blob_read() ignores an interrupt, so it must ask the VFS
}

// SQLite writes no page for a row that gets the values that it has. But they may stem from a second connection, which has seen the newer row.
void check_unwritten_changes(ShimConnection& connection) {
  sqlite3* const db = connection.db;
  if (db == nullptr || connection.failure.told || connection.capture.committed_frame() != 0 ||
      connection.is_executor() || sqlite3_total_changes(db) == connection.changes_before)
    return;
  const CommitCaller caller = commit_caller(db);
  if (caller != CommitCaller::kCommit && caller != CommitCaller::kRelease) return;
  const NodeUse use(*connection.node);
  const auto is_overtaken = [&] {
    if (commit_has_failed(db)) return 0;
    const base::Result<Tip> tip = connection.database->tip(connection, {});
    if (tip ? tip->digest == connection.tip.digest : !is_busy(tip.error())) return 0;
    if (!may_change_other_database(connection)) return 1;
    // The changed rows may be there, and committed. After an error the program would repeat them.
    base::tell_once("hiqlite: database " + connection.name +
                    ": a transaction has lost its write lock, and has changed only attached databases. It commits, as "
                    "if it had come before the other writers");
    return 0;
  };
  if (use && boundary(has_attached_database(db) ? 0 : 1, is_overtaken) != 0) connection.view.lock_was_broken = true;
}

void confirm_result(ShimConnection& connection) {
  Snapshot& snapshot = connection.view;
  if (!snapshot.saw_pending && !snapshot.lock_was_broken) return;
  const SqliteFields* const fields = SqliteFields::of_host();
  const Ending ending = find_ending(connection.db, fields);
  // OR FAIL commits after its error. If that commit fails, SQLite keeps the text of the constraint.
  if (connection.failure.told && ending.code != SQLITE_OK) fields->set_result(ending.statement, ending.code);
  if (snapshot.admitted == Admitted::kStatement && (connection.failure.told || holds_on_any_rows(ending.code))) return;
  connection.activity.enter(Phase::kFreshens);
  const bool confirmed = !snapshot.lock_was_broken && boundary(0, [&] { return await_base(connection) ? 1 : 0; }) != 0;
  connection.activity.enter(Phase::kReads);
  if (confirmed) return;
  snapshot.base_failed = true;  // also if memory has run out
  stop_open_readers(connection);
  if (connection.failure.told) return;  // its statement or its commit has said so
  if (ending.statement != nullptr && !holds_on_any_rows(ending.code)) {
    connection.failure.rollback_failed = ending.code == SQLITE_OK;
    fields->set_result(ending.statement, SQLITE_BUSY_RECOVERY);  // in case the report runs out of memory
    return fields->set_result(ending.statement, refuse_commit(connection, base_failure(connection)));
  }
  // Not a BUSY code: SQLite would take the lock again, and nobody would hear of it.
  connection.failure.untold = base::Error{base::Code::kLostWrite, {}};  // as above
  connection.failure.untold = base::make_error(
      base::Code::kLostWrite,
      "database " + connection.name + ": the last transaction " +
          (snapshot.saw_pending ? "has seen one that then failed (pipeline=full)" : "has lost its write lock") +
          ", so its rows and errors do not count; run it again");
}

int confirm_empty_commit(ShimConnection& connection) {
  const Snapshot& snapshot = connection.view;
  if (!snapshot.own_commit_failed && !(snapshot.base_failed && connection.failure.untold)) return SQLITE_OK;
  // No call tells the VFS of an ATTACH inside a transaction. Behind a super-journal SQLite ignores this code, so `untold` stays.
  if (snapshot.admitted != Admitted::kStatement && !snapshot.own_commit_failed && may_change_other_database(connection))
    return refuse_commit(
        connection,
        base::make_error(base::Code::kUnknownOutcome,
                         "database " + connection.name +
                             ": the transaction has seen one that then failed (pipeline=full), and its changes to an "
                             "attached database may be committed; check that database, and attach it before BEGIN"));
  connection.failure.untold.reset();
  return final_commit_code(connection, refuse_commit(connection, base_failure(connection)));
}

}  // namespace vfs
