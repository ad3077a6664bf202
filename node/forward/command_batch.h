// CommandBatch: the commands of the shared state (cache/) that this node, as the leader, has taken and not yet proposed. What comes in one turn
// of the loop, or while nothing can be proposed, becomes one log entry. Loop lane.
#pragma once

#include <deque>
#include <functional>

#include "cache/command.h"
#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/site.h"

namespace node {

class CommandBatch {
 public:
  using Refuse = std::function<void(const base::Error&)>;
  CommandBatch(Site& site, Driver& driver, Databases& databases)
      : site_(site), driver_(driver), databases_(databases) {}

  // `refuse` is called when the command is surely not applied: it is malformed, or found no place in the log until `deadline`.
  void take(const base::Origin& origin, base::ByteView command, base::Micros deadline, Refuse refuse);
  // Commands were decided, and their callers answered.
  void decided();
  // Proposes what could not be before, an empty batch when something in the state is due, and the limits of this node's configuration.
  void tick();
  // This node leads no more: what was not proposed is absent, and its origins learn that from the log.
  void clear();

 private:
  struct Waiting {
    cache::Request request;
    std::size_t bytes = 0;
    base::Micros deadline = 0;
    Refuse refuse;
  };
  // The entry before is not decided yet.
  [[nodiscard]] bool under_way() const { return databases_.ledger().at().index < proposed_at_; }
  void propose();
  void propose_limits();
  void propose_due();
  void refuse_late();

  Site& site_;
  Driver& driver_;
  Databases& databases_;
  std::deque<Waiting> waiting_;
  bool posted_ = false;      // propose() will run in this turn of the loop
  base::Index proposed_at_;  // the last entry of commands
  base::Term limits_set_in_;
  base::Index due_proposed_at_;  // the last entry that was proposed only to let time pass
};

}  // namespace node
