// LeaseExchange: how connections of every node come to write (ARCHITECTURE 5.2): it gets the write leases that this node wants from the leader, sends
// the leader the transactions that were made here, and, while this node leads, serves the others. Loop lane.
//
//   this node                                      the leader
//   Leases::missing   -- ask -------------------->  LeaseDesk
//   Leases::granted   <- grant, with the last transaction --
//   propose()         -- the transaction --------->  into the log; its outcome comes with the log (R7)
//   Leases::review    -- give back -------------->  LeaseDesk   (after "call back", because another node waits)
//
// An early grant names a transaction that is undecided. It waits here until this node's ledger has decided that one.
//
// A word about a database follows the undecided proposal for that database on the data channel. Otherwise it could overtake the proposal, and end
// the lease under which that was made.
//
// A new leader grants nothing before the connected nodes have sent their claims (node/write/lease.h). A follower sends them unasked, when it
// learns of the leader. So they arrive while the leader still commits its first entry.
//
// A follower drops its leases when it loses the leader, but the leader keeps them for it. It gives such a lease back only behind its claim.
//
// The leader's own connections take the same way, without frames.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/forward/statements.h"
#include "node/write/chain_pace.h"
#include "node/write/chain_room.h"
#include "node/write/lag_watch.h"
#include "node/write/lease_desk.h"
#include "node/write/lease_frames.h"

namespace node {

class LeaseExchange {
 public:
  LeaseExchange(Site& site, Driver& driver, Peers& peers, Databases& databases, Statements& statements, ChainPace& pace,
                ChainRoom& room);

  // --- connections of this node ---
  // They wait for leases that this node does not have.
  void ask();
  // A lease may be due to be given back.
  void review(base::DatabaseId db);
  // A transaction that was made here, or a part of it.
  void propose(Proposal proposal);

  // --- other nodes ---
  void on_word(const Peer& from, const Frame& frame);
  void on_proposal(const Peer& from, const Frame& frame);
  void on_refusal(const Peer& from, const Frame& frame);
  void peer_up(base::Member peer);
  void peer_down(const Peer& peer);
  // Its process has ended.
  void peer_gone(base::NodeId id);

  // Before a planned leadership transfer, which ends all leases. The next leader could give the lease of an open transaction to another node.
  // So the leader calls all leases back and grants no new one. `then` runs, never inside this call, when all are back or after `longest`.
  // Calls that overlap end together.
  void drain(base::Micros longest, base::Task then);

  // Another leader or term, or the connection to the leader was lost or is back: all leases have ended.
  void leader_changed();
  // The committed entries, in order.
  void decided(const Decision& decision);
  void tick();
  // Of this node's leases, and of those that it has granted.
  void check_invariants() const;

 private:
  // On its way to the leader, until its outcome is known.
  struct Sent {
    Proposal proposal;
    bool gone = false;    // it has left
    base::Micros at = 0;  // then
    bool ever_gone = false;
  };
  LeaseDesk::Hooks desk_hooks();
  void change_leader(const std::optional<Forwards::Target>& target);
  void report_claims();
  [[nodiscard]] bool awaits_claims() const;
  void serve();
  void end_drain(std::uint64_t number);
  void watch_followers();
  void drop_revoked(base::DatabaseId db, base::LeaseId lease);
  void drop_unusable(const LeaseWord& word);
  void give_back_dropped(base::Member to, const LeaseWord& word);
  [[nodiscard]] bool heard_within(base::Member member, base::Micros time) const;
  [[nodiscard]] base::Micros grace() const { return 2 * site_.config.peer_timeout(); }
  void tell(base::Member member, const LeaseWord& word);
  void take_word(base::Member from, const LeaseWord& word);
  void take_grant(const LeaseWord& word);
  void keep_early_grant(const LeaseWord& word);
  void use_early_grants();
  // False: this node does not have that lease.
  bool call_back(base::DatabaseId db, base::LeaseId lease);
  void tell_leader(const LeaseWord& word);
  [[nodiscard]] bool leads() const { return leader_ && leader_->leader == site_.self.id; }
  void append_own(const Proposal& proposal);
  base::Status append(const Proposal& proposal);
  [[nodiscard]] base::Status check_hold(base::Member origin, const Proposal& proposal) const;
  void send();
  void send_later();
  // The outcome of a transaction that was sent stays unknown here.
  void give_up(base::DatabaseId db, base::LeaseId lease);
  void refuse(base::Member to, const Proposal& proposal, bool lease_ended, const base::Error& why);

  Site& site_;
  Driver& driver_;
  Peers& peers_;
  Databases& databases_;
  Statements& statements_;
  ChainPace& pace_;
  ChainRoom& room_;
  LeaseDesk desk_;
  LagWatch lag_;
  std::optional<Forwards::Target> leader_;  // whose leases are valid here
  base::Index serves_after_;       // while this node leads: the first lease waits for the decision of this entry
  base::Micros claims_until_ = 0;  // and for the claims of the other nodes, until this time at most
  std::map<base::NodeId, base::Term> reported_;  // the last term for which each node has sent all its claims here
  base::Term reported_term_;                     // the last term whose leader has the claims of this node
  base::NodeId former_leader_;
  struct Absent {
    Peer peer;
    base::Micros until = 0;
  };
  std::map<base::NodeId, Absent> absent_;        // disconnected, and may come back for their leases
  std::map<base::DatabaseId, LeaseWord> early_;  // grants of leader_
  std::map<Origins::Key, Sent> sent_;
  std::deque<LeaseWord> behind_;         // for the leader, when all of sent_ has left
  bool sending_ = false;                 // again, when the connection takes more
  std::vector<base::Task> after_drain_;  // not empty while a drain runs
  std::uint64_t drains_ = 0;             // how many have begun
};

}  // namespace node
