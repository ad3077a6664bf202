// TimeEntries: the entries that a leader writes only to let the replicated time pass (R17). Loop lane.
//
// A new leader's clock begins at the last entry, and a quiet cluster writes none. So each node measures the quiet time,
// and a new leader adds what it has measured. A node that was down has not measured it, and needs an entry.
#pragma once

#include <vector>

#include "cache/state.h"
#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/site.h"

namespace node {

class TimeEntries {
 public:
  // A shorter quiet time is worth no entry.
  static constexpr base::Micros kQuietMin = base::kSecond;
  // A crash of all nodes loses the quiet time. So while a TTL runs, the log is quiet for at most this time, or for this
  // part of the TTL if that is longer.
  static constexpr base::Micros kQuietMax = 60 * base::kSecond;
  static constexpr base::Micros kQuietOneIn = 1000;

  TimeEntries(Site& site, Driver& driver, Databases& databases) : site_(site), driver_(driver), databases_(databases) {}

  // This node begins to serve as the leader, and has proposed no command yet.
  void begin_term();
  // While it serves. `renewed`: as DeferredRenewals::due().
  void tick(const cache::Renewed& renewed);
  // A peer has connected, or this node stops.
  void log_present_time();

 private:
  [[nodiscard]] base::Micros quiet_time() const { return driver_.core().clock() - driver_.core().last_time(); }
  // Renews each session for its whole timeout and `extra`.
  [[nodiscard]] std::vector<cache::Request> renewals(base::Micros extra);
  bool propose(const std::vector<cache::Request>& batch);

  Site& site_;
  Driver& driver_;
  Databases& databases_;
  base::Index proposed_at_;  // the last such entry of this term
};

}  // namespace node
