// LeaseTime: how long read leases last in this cluster (ARCHITECTURE 8, "The lease time").
//
//   configured   `read_lease_ms` of a member, from its announcement. An earlier release announces none, and counts as the default
//   agreed       the counter kLeaseTimeCounter. No running lease is longer, so writes and new leaders wait by it
//   offered      the length of a new lease: the lowest of the agreed time, the configured ones, and what the voters have recorded
//
// The leader moves the counter to the lowest configured time. It raises the counter before it offers more, and lowers it only
// after the longer leases have ended. So any later log position tells a safe wait, also after a restart or a snapshot.
//
// An earlier release always waits kReadLeaseWait. While a longer lease may run, such a node learns of no commit and gets no vote.
// Loop lane.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/driver.h"
#include "node/read/lease_message.h"
#include "node/site.h"
#include "node/storage/meta_store.h"

namespace node {

class LeaseTime {
 public:
  LeaseTime(Site& site, Driver& driver, const MetaStore& meta, Peers& peers, const Databases& databases);

  // Every lease that lacks a decided entry ends within this time.
  [[nodiscard]] base::Micros wait();
  // The length of a lease that this leader grants to `holder` now.
  [[nodiscard]] base::Micros grant_for(base::Member holder);
  // As of the last update(). Only the leader's value is binding.
  [[nodiscard]] base::Micros offered() const { return offered_; }
  void describe(ReadStatus& status) const;

  // Sends a message of the core, or as much of it as the receiver may know. The core repeats what is lost.
  void send(const raft::Message& message);
  [[nodiscard]] bool may_vote_for(const Peer& candidate);

  // What that node has announced. Nothing: it has just connected, or runs an earlier release.
  void heard(base::NodeId id, std::optional<LeaseTimes> times) { announced_[id] = times; }
  // The role, the leader, the members or the connections may have changed.
  void update();
  void tick();

 private:
  struct Survey {
    base::Micros configured = 0;  // the lowest among the members
    base::NodeId lowest;          // who has it
    base::Micros recorded = 0;    // the lowest among the voters
    base::NodeId behind;          // who has it
    base::NodeId unheard;         // a member that this process has never met
  };
  struct Change {
    base::LogId id;
    base::Micros time = 0;
    base::Micros again_at = 0;
  };
  [[nodiscard]] base::Micros configured() const { return site_.config.read_lease_ms * base::kMillisecond; }
  [[nodiscard]] base::Micros longest() const;
  [[nodiscard]] bool is_earlier_release(base::NodeId id) const;
  [[nodiscard]] bool is_changing() const;
  [[nodiscard]] bool earlier_offers_have_ended() const;
  [[nodiscard]] Survey survey() const;
  [[nodiscard]] std::string obstacle() const;
  [[nodiscard]] std::string reason() const;
  void read_counter();
  void announce();
  void change_counter();
  void report();

  Site& site_;
  Driver& driver_;
  const MetaStore& meta_;
  Peers& peers_;
  const Databases& databases_;
  std::map<base::NodeId, std::optional<LeaseTimes>> announced_;  // kept after a disconnection
  Survey members_;
  base::Micros agreed_ = kReadLeaseTime;
  base::Micros former_ = kReadLeaseTime;  // before the counter fell
  base::Micros former_until_ = 0;
  base::Micros recording_ = kReadLeaseTime;
  base::Micros recorded_ = kReadLeaseTime;  // a restart would find it without a leader
  base::Micros offered_ = kReadLeaseTime;
  base::Micros offered_since_ = 0;  // or the start of `term_`, if that is later
  base::Term term_;                 // that this node leads; {}: none
  Change change_;                   // the last one that this node has proposed
  bool has_leader_ = false;
  base::Micros had_leader_at_ = 0;
  std::string reason_;
  base::Micros report_at_ = 0;  // 0: nothing is to report
};

}  // namespace node
