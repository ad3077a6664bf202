// Catchup: brings this node to where the log can go on, when it cannot by the log alone: the leader's log begins later than what this node has, or
// a database here has stopped (it was damaged, or written by somebody else). Databases are copied from the leader; the only voter
// copies from a learner. Loop lane.
//
// A whole copy, step by step. A crash after any of them leaves a node that starts, and begins again with what it has by then:
//   0  the pages come into spools                                                                  CopyFetch
//   1  databases take the copied states, one by one; readers see the old state or the new one      (Meta::copied says how far they may be ahead)
//   2  the core stops taking entries                                                               Core::begin_install
//   3  the shared state, then the meta file: catalogue and floor                                   a start with them begins the log after the floor
//   4  the log begins after the floor                                                              wal::Log::reset or set_floor
//   5  the core, the ledger and all who wait learn it                                              Core::snapshot_installed
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "node/apply/databases.h"
#include "node/cluster/formation.h"
#include "node/cluster/members.h"
#include "node/forward/statements.h"
#include "node/hub.h"
#include "node/inboxes.h"
#include "node/lock_keeper.h"
#include "node/snapshot/copy_fetch.h"
#include "node/storage/meta_store.h"
#include "node/storage/shared_file.h"

namespace node {

class Catchup {
 public:
  Catchup(Site& site, Hub& hub, Driver& driver, MetaStore& meta, Peers& peers, Members& members, Formation& formation,
          Databases& databases, Statements& statements, LockKeeper& locks, Inboxes& inboxes, SharedFile& shared_file)
      : site_(site),
        hub_(hub),
        driver_(driver),
        meta_(meta),
        peers_(peers),
        members_(members),
        formation_(formation),
        databases_(databases),
        statements_(statements),
        locks_(locks),
        inboxes_(inboxes),
        shared_file_(shared_file),
        link_(site, peers),
        fetch_(site, link_, databases) {}

  // The leader has ordered a snapshot: its log lacks what this node needs, or a replay would cost more.
  void needed() { needed_ = true; }
  void on_reply(const Peer& from, const Frame& frame) { link_.on_reply(from, frame); }
  void tick();
  void cancel();
  void peer_down(base::NodeId peer);
  // While it runs.
  [[nodiscard]] std::optional<CopyStatus> progress() const;
  // All databases: until then this node lacks what its cluster has long had.
  [[nodiscard]] bool takes_all() const { return needed_ || (whole_ && busy()); }

 private:
  [[nodiscard]] bool busy() const { return fetch_.reopening() || fetch_.running() || copied_; }
  void log_progress();
  void expire_spools();
  [[nodiscard]] std::optional<base::DatabaseId> first_stopped();
  void repair_as_leader(base::DatabaseId db);
  void begin_whole(base::NodeId leader);
  void begin_repair(base::NodeId source, base::DatabaseId db);
  void failed(const base::Error& why);
  void succeeded();
  void begin_install(Copied copied);
  void install_next();
  void seal(const std::shared_ptr<pages::PageFile>& file);
  void install_first();
  void begin_log();
  void reset_log(raft::InstallPlan how);
  void installed();
  // Since the last call, with those of attempts that were given up; for people.
  std::string pages_came();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  MetaStore& meta_;
  const Peers& peers_;
  Members& members_;
  Formation& formation_;
  Databases& databases_;
  Statements& statements_;
  LockKeeper& locks_;
  Inboxes& inboxes_;
  SharedFile& shared_file_;
  CopyLink link_;
  CopyFetch fetch_;
  bool needed_ = false;
  bool whole_ = false;                 // all databases and the log; else one database
  bool log_waits_ = false;             // for the core, between steps 1 and 2
  std::optional<Copied> copied_;       // what is being installed
  std::uint32_t installed_count_ = 0;  // of its databases
  base::Micros not_before_ = 0;        // after a failure
  base::Micros no_hand_over_before_ = 0;
  base::Micros log_progress_at_ = INT64_MAX;
  std::optional<base::Micros> spools_unused_for_ = 0;  // nothing: there are none
  int failures_ = 0;                                   // in a row
  std::string last_error_;                             // withdrawn by a success
  std::uint64_t pages_told_ = 0;
};

}  // namespace node
