// CancelledStatement: a statement whose snapshot ended before the VFS could report its cancel. If the statement has found a new schema,
// sqlite3_step() compiles and runs it again, and the cancel must hold for that run. The thread of the connection uses this class.
#pragma once

#include "base/sqlite.h"

namespace vfs {

class CancelledStatement {
 public:
  // While `statement` ends its snapshot. May be null.
  void remember(sqlite3_stmt* statement);
  // At the beginning of each snapshot. False for a run that the application begins.
  [[nodiscard]] bool is_restarted(sqlite3* db) { return snapshots_left_ != 0 && find_restart(db); }

 private:
  struct Counters {
    unsigned runs = 0;
    unsigned recompiles = 0;
    unsigned steps = 0;
  };
  static Counters counters_of(sqlite3_stmt* statement);
  bool find_restart(sqlite3* db);

  const sqlite3_stmt* statement_ = nullptr;  // only compared: the application may have finalized it
  Counters counters_;
  int snapshots_left_ = 0;
};

}  // namespace vfs
