// For our own connections that run a user's SQL outside the node's threads: migrations, and the imports and exports of the command line.
// With a progress handler they can obey hql_cancel() at once. This is a file control, because the command line has its own copy of this code.
#pragma once

#include "base/sqlite.h"
#include "vfs/activity/activity.h"

namespace vfs {

struct ActivityControl {
  static constexpr int kOperation = 0x48510000 + SlotTable::kLayout;
  static constexpr int kNeverIdle = 0x48520000;  // has no argument
  sqlite3_stmt* statement = nullptr;             // in; may be null
  ActivitySlot* slot = nullptr;                  // out
};

// Valid while `db` is open. Null: the database is not replicated.
inline ActivitySlot* activity_slot_of(sqlite3* db) {
  ActivityControl control;
  sqlite3_file_control(db, "main", ActivityControl::kOperation, &control);
  return control.slot;
}

// Shows `statement` in hql_activity. The VFS itself misses most statements of a transaction.
inline void announce_statement(sqlite3* db, sqlite3_stmt* statement) {
  ActivityControl control{statement};
  sqlite3_file_control(db, "main", ActivityControl::kOperation, &control);
}

// The caller ends each write transaction of `db` itself, and waits for no application meanwhile. So idle_transaction_timeout_ms
// concerns these transactions only while the process is stopped.
inline void declare_never_idle(sqlite3* db) { sqlite3_file_control(db, "main", ActivityControl::kNeverIdle, nullptr); }

// kInterrupted after hql_cancel(), until the transaction ends. `slot` may be null. Any thread.
inline base::Status refuse_if_cancelled(const ActivitySlot* slot) {
  return slot != nullptr && slot->is_cancelled() ? cancelled_error(slot->database) : base::ok();
}

}  // namespace vfs
