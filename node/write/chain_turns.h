// ChainTurns: a sync point can only be recorded between chains (R15), so chains of several databases that always overlap would keep the
// log from being compacted. So a large transaction of this node waits while Ledger::chains_should_pause(). Loop lane.
#pragma once

#include <map>
#include <vector>

#include "node/apply/databases.h"
#include "node/site.h"
#include "node/write/chain_room.h"
#include "node/write/lease_exchange.h"
#include "node/write/proposal.h"

namespace node {

class ChainTurns {
 public:
  ChainTurns(Site& site, const Databases& databases, const ChainRoom& room, LeaseExchange& exchange)
      : site_(site), databases_(databases), room_(room), exchange_(exchange) {}

  // A part or an abort. The final entry of a chain comes when its parts are answered.
  void propose(Proposal proposal);
  // After each decided entry, and at each tick. All chains that wait begin together.
  void go_on();
  void abandon(const base::Error& why);

 private:
  struct Waiting {
    base::Micros until = 0;  // 0: its turn has come
    std::vector<Proposal> proposals;
  };

  Site& site_;
  const Databases& databases_;
  const ChainRoom& room_;
  LeaseExchange& exchange_;
  std::map<base::Origin, Waiting> waiting_;
};

}  // namespace node
