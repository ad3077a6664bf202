// OlderCluster: a replaced node must not be a second cluster beside the one that lists it (ARCHITECTURE 6.2). Loop lane.
//
// The first node of a grown cluster lists only itself, so its replacement looks like a new cluster of one. Usually the members call it before
// it forms that cluster (node/cluster/first_start_wait.h). This class handles a later call. Both sides keep that connection, but not as peers:
//
//   a member that lists the node's id and address  -- invitation -->  the node, whose cluster never had another member
//                                                                       without data: ends its incarnation, and the next one joins
//                                                                       with data: stops, and stays stopped
#pragma once

#include <map>
#include <string>

#include "node/apply/databases.h"
#include "node/cluster/members.h"
#include "node/key_values.h"

namespace node {

class OlderCluster {
 public:
  OlderCluster(Site& site, Hub& hub, Driver& driver, const Bootstrap& bootstrap, Peers& peers, const Members& members,
               Databases& databases, KeyValues& key_values)
      : site_(site),
        hub_(hub),
        driver_(driver),
        bootstrap_(bootstrap),
        peers_(peers),
        members_(members),
        databases_(databases),
        key_values_(key_values) {}

  // A node connects. True: it belongs to another cluster, and this class keeps the connection.
  bool meet(base::NodeId id, const Hello& hello);
  // Refuses an empty node that lists only itself, and that this cluster does not want: it would wait for a place for ever. kRefused.
  [[nodiscard]] base::Status check_wanted(base::NodeId id, const Hello& hello) const;
  void on_down(base::NodeId id) { met_.erase(id); }
  // A frame of a node that is no peer.
  void on_frame(base::NodeId from, base::ByteView bytes);
  void tick();
  // Stops this node. `reason` is the text of its file `superseded`.
  void stop_superseded(const std::string& reason);

 private:
  [[nodiscard]] bool is_replacement(base::NodeId id, const Hello& hello) const;
  [[nodiscard]] bool has_data() const;
  [[nodiscard]] bool is_recovery() const;
  void yield(const std::string& reason);
  void disconnect_all();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  const Bootstrap& bootstrap_;
  Peers& peers_;
  const Members& members_;
  Databases& databases_;
  KeyValues& key_values_;
  std::map<base::NodeId, Hello> met_;  // connected
  std::map<base::NodeId, base::Micros> refused_until_;
  bool yielded_ = false;
};

}  // namespace node
