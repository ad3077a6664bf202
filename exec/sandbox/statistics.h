// The statistics of SQLite's query planner, on connections that outlive their clients (docs/internals/sqlite.md, "Statistics").
// On the thread of the connection.
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "base/sqlite.h"

namespace exec {

// SQLite reads the statistics only together with the schema, and ANALYZE does not change the schema cookie. One object for each connection.
class Statistics {
 public:
  Statistics();

  // Whether follow() would look now. It looks at most ten times a second, and less often if a look takes over 1 ms.
  [[nodiscard]] bool is_due() const;
  // Makes `db` read the statistics again if they have changed. No statement may run, and an open transaction must not have changed anything.
  // After an error the old statistics stay until the next look.
  void follow(sqlite3* db);

 private:
  base::Micros due_;
  std::optional<std::uint64_t> digest_;  // of what the connection has read; nothing: not known
};

// PRAGMA optimize considers only tables that its own connection has queried. Call this before it is compiled: it then considers all.
void mark_tables_as_queried(sqlite3* db);

}  // namespace exec
