// LeaseHolders: the leader's side of read leases (ARCHITECTURE 8). It grants leases, and tells the nodes that write the *visible
// index*: the log position up to which no other node can read without a committed entry.
//
//   visible index for a node = min(what may be committed, what each other holder has published)
//
// Only time ends a lease here. A holder that has disconnected, restarted or left the cluster may have attached processes that
// still read. A new leader does not know the holders of its predecessor, so it tells nothing for LeaseTime::wait().
// Commits never wait for a holder. Loop lane.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/cluster/peers.h"
#include "node/read/acknowledgements.h"
#include "node/read/lease_message.h"
#include "node/storage/meta_store.h"

namespace node {

class LeaseHolders {
 public:
  using Granted = std::function<void(base::Index barrier, base::Micros time)>;

  LeaseHolders(Site& site, Driver& driver, const MetaStore& meta, Peers& peers, const Databases& databases,
               Reads& reads, Acknowledgements& acknowledgements, LeaseTime& time);

  // kAsk, kPublished or kWatch of the present term. Ignored unless this node leads.
  void on_message(base::Member from, const ReadLeaseMessage& message);
  // The leader's own request. `granted` is not called if the request fails.
  void grant(base::Member holder, base::Index published, Granted granted);
  // This node leads, and another node has begun a write lately.
  [[nodiscard]] bool others_write() const;

  // The log has grown to `last`. Holders get conditional commits, since a write waits for their publication.
  void appended(base::Index last);
  // The role, the commit index or what this node has published may have changed.
  void update();
  void peer_down(base::Member member);

 private:
  struct Holder {
    base::Micros until = 0;
    base::Index published;
  };
  struct Watcher {
    base::Micros until = 0;
    base::Index told;
  };
  // False: this node does not lead.
  bool follow_term();
  void note_holder(base::Member member, base::Index published, base::Micros time);
  [[nodiscard]] bool earlier_leases_have_ended();
  [[nodiscard]] base::Index visible_for(base::Member origin);
  void update_at(base::Micros time);
  void send(base::Member to, ReadLeaseMessage::Kind kind, std::uint64_t request, base::Index index,
            base::Micros time = kReadLeaseTime);

  Site& site_;
  Driver& driver_;
  const MetaStore& meta_;
  Peers& peers_;
  const Databases& databases_;
  Reads& reads_;
  Acknowledgements& acknowledgements_;
  LeaseTime& time_;
  base::Term term_;                           // that this node leads; {}: none
  std::optional<base::Micros> silent_since_;  // empty: the leases of earlier leaders have ended
  std::map<base::Member, Holder> holders_;
  std::map<base::Member, Watcher> watchers_;
  base::Micros timer_at_ = 0;  // 0: no timer runs
};

}  // namespace node
