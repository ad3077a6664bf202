// ChainPace: flow control for the large transactions of this node (R15). The writer hears that a part is committed only when this node and the
// voters have staged all but the last few parts before it (node/apply/staging.h). So the final entry finds little left to write, and no
// fresh read waits for long.
//
// Nodes report their progress to the origin of the chain. Nobody waits for a node that is silent, and a slow voter gets a limited share of the time.
// Loop lane.
#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/site.h"

namespace node {

class ChainPace {
 public:
  ChainPace(Site& site, Driver& driver, Peers& peers, const Databases& databases)
      : site_(site), driver_(driver), peers_(peers), databases_(databases) {}

  // The last part of that database's chain has just been committed. `answer` runs by `deadline`.
  void hold(base::DatabaseId db, base::Micros deadline, base::Task answer);
  // As Staging::Progress.
  void report(base::DatabaseId db, std::uint32_t parts);
  // That node has staged the parts up to this entry.
  void heard(base::NodeId from, base::DatabaseId db, base::Index staged);
  // At each tick, and when the node ends.
  void release();

 private:
  struct Report {
    base::Index staged;
    base::Micros at = 0;
  };
  struct Held {
    base::Index needs;
    base::Micros until = 0;
    base::Task answer;
  };
  struct Pace {
    base::Origin origin;
    base::Micros began = 0;
    base::Micros looked_at = 0;
    base::Micros idle = 0;  // for how long this node has only waited for others
    bool is_idle = false;
    std::map<base::NodeId, Report> reports = {};
    std::deque<Held> held = {};
  };
  // Null: this node has no open chain in that database.
  Pace* pace_of(base::DatabaseId db);
  [[nodiscard]] bool must_wait(const Pace& pace) const;

  Site& site_;
  Driver& driver_;
  Peers& peers_;
  const Databases& databases_;
  std::map<base::DatabaseId, Pace> paces_;
};

}  // namespace node
