// Context: where, how fresh, how long and for whom SQL runs. An entry point resolves it once, and passes it on.
// The fences of a request are in exec::Request, because they travel to the leader. Value type, any thread.
#pragma once

#include <optional>
#include <string>

#include "exec/request.h"
#include "exec/sandbox/confine.h"
#include "vfs/read_level.h"

namespace sql {

// Identifies the user whose share of the threads is taken (base/clients/share.h). Null: all threads may be taken.
using Sharer = const void*;

struct Context {
  std::string database;  // its name, also when the client has named none
  vfs::ReadLevel level = vfs::kLinearizable;
  std::optional<base::Index> seen;  // by the client: reads are at least as new
  base::Micros timeout = 0;         // for the answer; 0: the client has named none
  base::Micros db_timeout = 0;      // for each statement; 0: statement_timeout_ms
  bool transaction = false;         // all statements or none; reads see one state
  bool foreign_keys = false;        // enforce them
  exec::ColumnNames column_names = exec::ColumnNames::kPlain;
  // As the login says, not the client.
  std::string user;
  Sharer sharer = nullptr;
  exec::Sees sees = exec::Sees::kNode;
  bool may_write = false;     // in `database`
  base::Micros time_max = 0;  // for all statements together; 0: no limit

  [[nodiscard]] base::Micros timeout_or(base::Micros standard) const { return timeout > 0 ? timeout : standard; }
};

inline constexpr char kStopping[] = "the node is stopping; ask another one";
inline base::Error node_is_stopping() { return base::make_error(base::Code::kStopped, kStopping); }

}  // namespace sql
