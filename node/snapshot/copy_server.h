// CopyServer: gives the databases of this node to others that lack them (node/snapshot/copy.h). Pages are read on the maintenance lane, beside
// readers and writers. Loop lane.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/apply/databases.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/snapshot/copy.h"
#include "node/storage/meta_store.h"

namespace node {

class CopyServer {
 public:
  CopyServer(Site& site, Driver& driver, const MetaStore& meta, Peers& peers, const Members& members,
             Databases& databases)
      : site_(site), driver_(driver), meta_(meta), peers_(peers), members_(members), databases_(databases) {}

  void on_request(const Peer& from, const Frame& frame);
  void peer_down(base::NodeId peer) { copies_.erase(peer); }
  // A backup of this node takes databases as another node would. The record that it begins with; kBusy: there is none yet; kStopped: the
  // backup was ended since it was wanted.
  void want_backup() { backup_wanted_ = true; }
  base::Result<Catalogue> begin_backup();
  void end_backup() {
    backup_wanted_ = false;
    copies_.erase(kBackup);
  }
  void tick();  // forgets copies that nobody goes on with, and whose node has the log after them
  // The log must keep what comes after the entry `at`, and that file of the shared state must stay.
  struct Hold {
    base::LogId at;
    base::Index shared;
  };
  [[nodiscard]] std::optional<Hold> in_use() const;  // the oldest; nothing: nobody copies
  // As the receivers report it.
  [[nodiscard]] std::vector<CopyStatus> progress() const;
  // Whether a plan named a database that was dropped since. Nodes of older releases need a newer record then. Once.
  bool take_wish() { return std::exchange(wants_record_, false); }
  // Pages that were not given away, because their bytes are not those of their hashes. Once.
  struct Rotten {
    base::DatabaseId db;
    std::vector<pages::PageNo> pages;
  };
  std::optional<Rotten> take_rotten() { return std::exchange(rotten_, std::nullopt); }

 private:
  static constexpr base::NodeId kBackup{0};       // no node has this number
  using View = std::shared_ptr<pages::PageView>;  // by the copy and by the task that reads
  struct Held {
    View view;
    base::Micros since = 0;
  };
  struct Copy {
    std::uint64_t id = 0;
    bool fixed = false;
    std::optional<Hold> plan;
    std::map<base::DatabaseId, Held> views;
    base::Micros used_at = 0;
    CopyStatus progress;
  };
  using Answer = std::function<void(base::Result<base::Bytes>)>;
  struct Waiting {
    base::NodeId peer;
    CopyRequest request;
    Answer answer;
  };

  void note_failure(base::NodeId peer, const base::Error& why);
  void plan(Copy& copy, const Answer& answer);
  void hashes(const CopyRequest& request, const View& view, const Answer& answer);
  void pages(const CopyRequest& request, const View& view, const Answer& answer);
  void shared(const CopyRequest& request, const Copy& copy, const Answer& answer);
  // Answers the waiting requests in order. It opens one view at a time, so that idle databases can close in between.
  void serve_waiting();
  void open_view(const Waiting& next);
  void serve(const Waiting& next, const View& view);
  void make_room_for_view();
  // Null: the peer has gone, or has begun another round.
  Copy* copy_of(const Waiting& waiting);

  // Whether the log has reached that node again.
  [[nodiscard]] bool follows(base::NodeId peer, base::Index after) const;

  Site& site_;
  Driver& driver_;
  const MetaStore& meta_;
  Peers& peers_;
  const Members& members_;
  Databases& databases_;
  std::map<base::NodeId, Copy> copies_;  // one for each peer
  std::deque<Waiting> waiting_;          // requests for hashes and pages
  bool opening_ = false;                 // a view
  base::Micros quiet_until_ = 0;         // after a failure was logged
  bool backup_wanted_ = false;
  bool wants_record_ = false;
  std::optional<Rotten> rotten_;
};

}  // namespace node
