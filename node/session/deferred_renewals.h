// DeferredRenewals: the leader renews sessions in memory, and writes the renewals only before its next entry (ARCHITECTURE 10). Loop lane.
//
// A session can only end at an entry (R17). So it is enough that the log has its last renewal before the next entry:
//
//   renewals      r1    r2    r3    r4
//   log        e1 ......................  [bridge, at the time of e1] [r4, at its own time] e2
//
// The bridge is a renewal that lasts until r4. If the leader fails first, the renewals are lost. The next leader's clock then goes on
// from e1, and every session gets its whole timeout again.
#pragma once

#include <map>

#include "cache/state.h"
#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/site.h"

namespace node {

class DeferredRenewals {
 public:
  DeferredRenewals(Site& site, Driver& driver, const Databases& databases)
      : site_(site), driver_(driver), databases_(databases) {}

  // While this node serves as the leader. False: only the log can tell whether the session lives.
  bool renew(const cache::KeepSession& keep);
  // When an entry is due for each renewed session.
  cache::Renewed due();
  void clear() { sessions_.clear(); }

 private:
  struct Renewal {
    base::Micros timeout = 0;
    base::Micros at = 0;
    base::Micros logged_until = 0;  // the log alone keeps the session until then, at least
    bool is_deferred = false;
  };
  void follow_log();
  void defer();

  Site& site_;
  Driver& driver_;
  const Databases& databases_;
  std::map<cache::Session, Renewal> sessions_;
};

}  // namespace node
