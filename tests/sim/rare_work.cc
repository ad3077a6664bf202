// Rare orders of events (rare_work.h).
#include "tests/sim/rare_work.h"

#include <string>
#include <vector>

#include "tests/sim/losses.h"

namespace sim {

using base::kMillisecond;
using base::kSecond;
using base::Micros;
using base::NodeId;

bool RareWork::choose_nodes() {
  leader_ = cluster_.leader();
  std::vector<NodeId> followers = cluster_.ids();
  std::erase(followers, leader_);
  if (!leader_ || followers.size() < 2) return false;
  follower_ = followers[static_cast<std::size_t>(random_.below(followers.size()))];
  return true;
}

bool RareWork::settle() {
  for (const NodeId id : cluster_.ids()) cluster_.disk(id).set_latency({});
  return cluster_.run_until([this] { return cluster_.all_answered(); }, 60 * kSecond);
}

void RareWork::write(NodeId id, const Manner& manner) {
  Cluster::Besides besides;
  besides.manner = manner;
  if (cluster_.image(id) != nullptr) cluster_.local_write(id, 10 * kSecond, 1, besides);
}

void RareWork::slow_down(NodeId id, Micros sync) {
  cluster_.disk(id).set_latency([sync](DiskOp op, std::size_t) { return op == DiskOp::kSync ? sync : 0; });
}

bool RareWork::disturb_lease() {
  if (!choose_nodes()) return true;
  write(follower_);  // brings the lease there
  if (!settle()) return false;
  using Scenario = void (RareWork::*)();
  constexpr Scenario kScenarios[] = {&RareWork::delay_proposal, &RareWork::repeat_proposal,
                                     &RareWork::grant_ahead_of_entries, &RareWork::commit_unheard};
  (this->*kScenarios[random_.below(std::size(kScenarios))])();
  return settle();
}

void RareWork::delay_proposal() {
  cluster_.log("a proposal arrives after the leader has taken its lease back and has written");
  cluster_.network().clog(follower_, leader_, 5 * kSecond);
  write(follower_);
  cluster_.write(leader_, 20 * kSecond);
  cluster_.run_for(5 * kSecond);
}

void RareWork::repeat_proposal() {
  cluster_.log("a proposal stays undecided, and is sent again after its lease has passed on");
  for (const NodeId id : cluster_.ids())
    if (id != leader_) slow_down(id, 3 * kSecond);
  write(follower_, {.careful = true, .open = 30 * kMillisecond});
  cluster_.run_for(10 * kMillisecond);
  write(leader_);
  cluster_.run_for(3 * kSecond);
}

void RareWork::commit_unheard() {
  cluster_.log("a follower hears of the next leader before it hears that its proposal is committed");
  std::vector<NodeId> others = cluster_.ids();
  std::erase_if(others, [this](NodeId id) { return id == leader_ || id == follower_; });
  cluster_.network().clog(leader_, follower_, 2 * kSecond);
  write(follower_);
  cluster_.run_for(30 * kMillisecond);
  if (node::Node* const leader = cluster_.node(leader_))
    leader->transfer_leader(others.front(), leader->now() + 2 * kSecond, [](const auto&) {});
  cluster_.run_for(3 * kSecond);
}

void RareWork::grant_ahead_of_entries() {
  cluster_.log("a follower with a slow disk gets the lease before it has the last transaction");
  slow_down(follower_, 300 * kMillisecond);
  cluster_.write(leader_, 20 * kSecond);
  cluster_.run_for(100 * kMillisecond);
  write(follower_);
  cluster_.run_for(kSecond);
}

bool RareWork::fail_publication() {
  if (!choose_nodes()) return true;
  write(follower_);
  if (!settle()) return false;
  cluster_.log("an old library waits behind a commit that finds no room in the WAL");
  cluster_.disk(follower_).fail_next(DiskOp::kWrite, 1, base::Code::kFull, std::string(kDatabase) + "-wal");
  write(follower_, {.careful = true, .open = 5 * kMillisecond});
  cluster_.run_for(kMillisecond);
  write(follower_, {.attached = true, .careful = true, .old_library = true, .open = 0});
  const bool answered = settle();
  cluster_.disk(follower_).forget_planned_failures();
  cluster_.run_for(kSecond);  // until the status of the node shows its full disk
  return answered;
}

bool RareWork::isolate_with_learner() {
  if (!choose_nodes()) return true;
  const base::Member learner = cluster_.node(follower_)->self();
  cluster_.change_member(leader_, {node::MemberAct::kDemote, follower_}, 5 * kSecond);
  const auto demoted = [&] {
    const auto members = settled_members(cluster_);
    return members && members->is_learner(learner) && members->voters.size() > 1;
  };
  if (!cluster_.run_until(demoted, 5 * kSecond) || cluster_.leader() != leader_) return true;
  cluster_.log("the leader reaches only a learner");
  std::vector<NodeId> others = cluster_.ids();
  std::erase_if(others, [this](NodeId id) { return id == leader_ || id == follower_; });
  cluster_.network().partition({leader_, follower_}, others);
  const std::uint64_t op = cluster_.write(leader_, 20 * kSecond);
  cluster_.run_for(200 * kMillisecond);
  if (cluster_.op(op) == OpState::kAcked) cluster_.invariants().breach("a leader has committed with a learner alone");
  cluster_.network().heal_all();
  return settle();
}

}  // namespace sim
