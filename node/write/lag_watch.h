// LagWatch: which followers take too long to store what a quorum has committed, for example with a failing disk (ARCHITECTURE 5.2).
// For each follower it times one entry after the other. Pure; volatile state of a leader.
#pragma once

#include <map>

#include "raft/core.h"

namespace node {

class LagWatch {
 public:
  // The followers that lag, each with the end of its log. A follower lags from the moment when an entry takes longer than `limit`
  // until an entry takes less.
  std::map<base::Member, base::Index> look(const raft::Status& status, base::Micros now, base::Micros limit) {
    std::map<base::Member, base::Index> lagging;
    for (const raft::PeerStatus& peer : status.peers) {
      Probe& probe = probes_[peer.member];
      const bool late = probe.index && now - probe.began > limit;
      if (peer.match >= probe.index) {
        probe = {status.commit, now, late && peer.match < status.commit};
      } else if (late) {
        probe.lags = true;
      }
      if (probe.lags) lagging.emplace(peer.member, peer.match);
    }
    return lagging;
  }

  // The member has not answered, so nothing is known of its log.
  void forget(base::Member member) { probes_.erase(member); }

 private:
  struct Probe {
    base::Index index;
    base::Micros began = 0;
    bool lags = false;
  };
  std::map<base::Member, Probe> probes_;
};

}  // namespace node
