// LeaseWatch: the promise of the read level `current` as an invariant (ARCHITECTURE 8, R24). Whoever has a read lease may read at
// any moment of it. So at each such moment the databases of its node must have
// - every write that was acknowledged, and
// - everything that any node has published more than 1.2 lease times ago.
// That holds for the owner of a node, and for an attached process, whose lease outlives the owner. Caller: cluster.cc.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "base/ids.h"

namespace sim {

class Cluster;

class LeaseWatch {
 public:
  explicit LeaseWatch(Cluster& cluster) : cluster_(cluster) {}

  // A node is configured with this lease time.
  void allow(base::Micros time);
  void acknowledged(base::DatabaseId db, base::Index index);
  void published(base::DatabaseId db, base::Index index);
  // An attached process of that node may read until the node's clock says `until`.
  void lend(base::NodeId node, base::Micros until);
  // The process of that node is about to end, and its files stay as they are for the attached processes.
  void owner_ends(base::NodeId node);
  // Its attached processes end too.
  void machine_stops(base::NodeId node) { readers_.erase(node); }
  // After every task.
  void check();

  // What the databases of a reader must have now. The value is a copy, for a read that begins now.
  using Positions = std::map<base::DatabaseId, base::Index>;
  [[nodiscard]] Positions required() const { return required_; }
  // "" or what the databases of a running node lack.
  [[nodiscard]] std::string lack(base::NodeId node, const Positions& required) const;
  // Writes that were acknowledged while a lease lasted.
  [[nodiscard]] std::uint64_t acknowledged_under_leases() const { return under_leases_; }

 private:
  struct Reader {
    base::Micros until = 0;
    Positions files;  // as the last owner has left them; empty while that owner runs
  };
  struct Publication {
    base::Micros at = 0;
    base::DatabaseId db;
    base::Index index;
  };
  void require(base::DatabaseId db, base::Index index);
  [[nodiscard]] Positions positions_of(base::NodeId node) const;
  [[nodiscard]] static std::string lack(const Positions& files, const Positions& required);
  // False: nobody of that node has a lease.
  bool check(base::NodeId node);

  Cluster& cluster_;
  base::Micros longest_ = 0;
  Positions required_;
  Positions published_;
  std::deque<Publication> recent_;
  std::map<base::NodeId, Reader> readers_;
  std::map<base::NodeId, base::Micros> checked_until_;  // the end of the owner's lease at the last check
  std::uint64_t under_leases_ = 0;
};

}  // namespace sim
