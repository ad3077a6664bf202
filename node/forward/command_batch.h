// CommandBatch: the commands of the shared state (cache/) that this node, as the leader, has taken and not yet proposed. All that wait become
// one log entry. It leaves when the entry before is decided and the callers just answered are back (base/gathering.h). In a slow network it
// does not wait for that decision: commands do not depend on the outcome of earlier ones. Loop lane.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "base/gathering.h"
#include "cache/command.h"
#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/session/deferred_renewals.h"
#include "node/session/time_entries.h"
#include "node/site.h"

namespace node {

class CommandBatch {
 public:
  using Refuse = std::function<void(const base::Error&)>;
  // Each entry costs every node a message and a sync. So entries overlap only when a round takes longer than this, and keep a distance.
  static constexpr base::Micros kSlowRound = 5 * base::kMillisecond;
  static constexpr base::Micros kDistance = base::kMillisecond;
  // A leader without a quorum would add entries of unknown outcome for as long as it leads.
  static constexpr std::size_t kInFlightMax = 32;

  CommandBatch(Site& site, Driver& driver, Databases& databases)
      : site_(site),
        driver_(driver),
        databases_(databases),
        renewals_(site, driver, databases),
        time_(site, driver, databases) {}

  // `refuse` is called when the command is surely not applied: it is malformed, or found no place in the log until `deadline`.
  void take(const base::Origin& origin, base::ByteView command, base::Micros deadline, Refuse refuse);
  // As DeferredRenewals::renew().
  bool renew_deferred(const cache::KeepSession& keep) { return renewals_.renew(keep); }
  TimeEntries& time_entries() { return time_; }
  // Every decision, after its callers were answered.
  void decided(const Decision& decision);
  // Proposes what could not be before, an empty batch when something in the state is due, and the limits of this node's configuration.
  void tick();
  // This node leads no more. Returns the origins of the commands that were not proposed.
  std::vector<base::Origin> clear();

 private:
  struct Waiting {
    cache::Request request;
    std::size_t bytes = 0;
    base::Micros deadline = 0;
    Refuse refuse;
  };
  struct InFlight {
    base::Index index;
    base::Micros proposed_at = 0;
  };
  [[nodiscard]] bool awaits_decision() const { return in_flight_.size() >= (round_ > kSlowRound ? kInFlightMax : 1); }
  // When the next entry may leave otherwise.
  [[nodiscard]] base::Micros due() const;
  // Has propose() called then; at the earliest after the other tasks of this turn of the loop.
  void schedule();
  void propose();
  void propose_limits();
  void refuse_late();

  Site& site_;
  Driver& driver_;
  Databases& databases_;
  DeferredRenewals renewals_;
  TimeEntries time_;
  std::deque<Waiting> waiting_;
  std::deque<InFlight> in_flight_;  // the oldest first
  base::Gathering gathering_;       // of this node's callers; the others need a round trip to come back
  base::Micros decided_at_ = 0;     // of the last entry of commands
  base::Micros round_ = 0;          // from its proposal until then
  base::Micros overlap_at_ = 0;     // no entry leaves earlier while another is in flight
  bool posted_ = false;             // propose() will run in this turn of the loop
  base::Micros timer_at_ = 0;       // propose() will run then; 0: no timer runs
  base::Term limits_set_in_;
};

}  // namespace node
