// What the parts of changes/ ask of the node's log. Any thread that may wait.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "server/backup/source.h"

namespace changes {

// The next committed entries from `first` on. kBusy: the log was compacted beyond `first`, so the caller needs a newer copy.
base::Result<std::vector<base::Entry>> read_log(backup::Source& source, base::Index first);
// The last transaction that this node has applied to the database. Nothing: it was dropped, or has stopped here.
std::optional<base::Index> last_transaction(node::Node& node, base::DatabaseId db);

// Tells which transactions of one database took effect, for a reader that does not know the state of the locks at their place in the log.
// The database's last transaction took effect, and each one names the effective one before it as its parent (R6).
// One pass over the log answers for all transactions up to that last one.
class Outcomes {
 public:
  explicit Outcomes(base::DatabaseId db) : db_(db) {}
  // Calls come in log order. kBusy, kDropped, kStopped, kTimeout.
  base::Result<bool> took_effect(backup::Source& source, base::Index transaction);

 private:
  base::Status learn(backup::Source& source, base::Index transaction);

  const base::DatabaseId db_;
  base::Index known_;                         // the outcomes up to this entry are known
  std::map<base::Index, base::Index> voids_;  // no transaction after the value and before the key took effect
};

}  // namespace changes
