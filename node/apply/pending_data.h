// PendingData: the restores and imports that are still to bring databases (R25). Loop lane; door() from any thread.
//
// One that has begun has a counter (pending_counters.h). Before that only its own node knows of it: the *source*. So while a cluster has
// no database, a source says so in its announcement, and its peers pass that on. The first start needs every node, so every
// node hears of a source before it can hear the word of a quorum.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "node/apply/databases.h"
#include "node/apply/door.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/site.h"

namespace node {

class PendingData {
 public:
  PendingData(Site& site, Peers& peers, const Members& members, const Databases& databases)
      : site_(site), peers_(peers), members_(members), databases_(databases) {}

  [[nodiscard]] Door& door() { return door_; }
  // A peer has announced this source; 0: none.
  void heard(base::NodeId peer, base::NodeId source);
  // Looks whether this node is a source, and tells the peers what has changed.
  void update();

  // What clients wait for, as kBusy; nothing: they need not.
  [[nodiscard]] std::optional<base::Error> restore() const;
  [[nodiscard]] std::optional<base::Error> first_data_of(const std::string& database) const;
  // Another node that is a source, so that all clients wait; 0: none.
  [[nodiscard]] base::NodeId awaited_peer() const;
  // A source ends after its counter is committed, which this node may not have applied yet.
  [[nodiscard]] bool has_had_source() const { return has_had_source_; }

 private:
  [[nodiscard]] std::int64_t counter(const std::string& name) const;

  Site& site_;
  Peers& peers_;
  const Members& members_;
  const Databases& databases_;
  Door door_;
  std::map<base::NodeId, base::NodeId> sources_;  // by the node that has named the source, also this one
  bool has_had_source_ = false;
};

}  // namespace node
