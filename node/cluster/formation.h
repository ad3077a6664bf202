// Formation: how this node comes to its cluster: it carries out what the first start decides (node/cluster/bootstrap.h), and makes the consensus core
// once the node belongs to a cluster or joins one. Loop lane.
#pragma once

#include <optional>

#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/hub.h"
#include "node/storage/meta_store.h"
#include "wal/log.h"

namespace node {

class Formation {
 public:
  Formation(Site& site, Hub& hub, Driver& driver, MetaStore& meta, Bootstrap& bootstrap, Peers& peers, Members& members,
            wal::Opened& opened)
      : site_(site),
        hub_(hub),
        driver_(driver),
        meta_(meta),
        bootstrap_(bootstrap),
        peers_(peers),
        members_(members),
        opened_(opened) {}

  // Start-up: the node belongs to a cluster, and its core begins with this.
  void restore(raft::Restored restored) { restored_ = std::move(restored); }
  void start();

  // Carries out what the first start wants now. Called after every input to it.
  void run();
  // A Raft message was taken, which may have brought a joining node its first entry.
  void check_joined();

 private:
  void warn_of_waiting();
  void take_first(const Bootstrap::Actions::First& first);
  void write_first(const base::Entry& entry, const raft::HardState& hard);
  void first_written(const base::Entry& entry, const raft::HardState& hard);
  void join();
  // What the disk says of votes, for a log without entries.
  [[nodiscard]] raft::HardState known_hard_state() const;
  void make_core(raft::Restored restored);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  MetaStore& meta_;
  Bootstrap& bootstrap_;
  Peers& peers_;
  Members& members_;
  wal::Opened& opened_;
  std::optional<raft::Restored> restored_;
  bool running_ = false;
  std::string warned_;  // the last reason to wait that went to the log
};

// What the first start of this node knows at its beginning. `log`: as recovery found it.
Bootstrap::Options bootstrap_options(const Site& site, const Meta& meta, const wal::Recovered& log, HeldData held);

// Why this node forms no cluster although it belongs to none, with the remedy, for people. "" unless Bootstrap::guards_data().
std::string waits_for_data(const Site& site, const Bootstrap& bootstrap);

// A node that nobody can call is its own cluster at once: writes the first entry, which names it alone. Blocking, before the lanes run.
base::Status form_alone(const Site& site, MetaFile& file, Meta& meta, wal::Opened& opened);

}  // namespace node
