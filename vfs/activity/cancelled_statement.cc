// See cancelled_statement.h.
#include "vfs/activity/cancelled_statement.h"

namespace vfs {
namespace {

// Between the two runs SQLite reads the schema, and each virtual table of the statement may read its settings.
constexpr int kSnapshotsMax = 256;
// A run that finds a new schema has executed OP_Init, and OP_Transaction for at most main, temp and ten attached databases.
constexpr unsigned kStepsMax = 13;

}  // namespace

CancelledStatement::Counters CancelledStatement::counters_of(sqlite3_stmt* statement) {
  const auto read = [statement](int counter) {
    return static_cast<unsigned>(sqlite3_stmt_status(statement, counter, 0));
  };
  return {read(SQLITE_STMTSTATUS_RUN), read(SQLITE_STMTSTATUS_REPREPARE), read(SQLITE_STMTSTATUS_VM_STEP)};
}

// SQLite adds the steps of this run to its counter later, when sqlite3VdbeExec() returns.
void CancelledStatement::remember(sqlite3_stmt* statement) {
  if (statement == nullptr) return;
  statement_ = statement;
  counters_ = counters_of(statement);
  snapshots_left_ = kSnapshotsMax;
}

bool CancelledStatement::find_restart(sqlite3* db) {
  --snapshots_left_;
  sqlite3_stmt* found = db != nullptr ? sqlite3_next_stmt(db, nullptr) : nullptr;
  while (found != nullptr && found != statement_) found = sqlite3_next_stmt(db, found);
  if (found != nullptr && sqlite3_stmt_busy(found) == 0) return false;
  snapshots_left_ = 0;
  if (found == nullptr) return false;
  const Counters now = counters_of(found);
  const unsigned steps = now.steps - counters_.steps;  // 0: a reset has ended the snapshot
  return now.runs == counters_.runs + 1 && now.recompiles == counters_.recompiles + 1 && steps > 0 &&
         steps <= kStepsMax;
}

}  // namespace vfs
