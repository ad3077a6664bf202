// Bootstrap by the operator.
#include "node/cluster/takeover.h"

#include <utility>

#include "node/id_codec.h"
#include "node/storage/data_dir.h"

namespace node {
namespace {

using base::Code;
using base::Micros;
using base::Result;

constexpr Micros kFresh = 2 * base::kSecond;  // it is asked about three times a second
// A host that lost its power stays connected for many minutes, as far as TCP can tell.
constexpr Micros kSilentMax = 10 * base::kSecond;
constexpr Micros kSettled = 5 * base::kSecond;  // by then who can be reached is connected

std::string end_text(base::LogId id) {
  return "entry " + std::to_string(id.index.value) + " of term " + std::to_string(id.term.value);
}

base::Error refused(const std::string& why) { return base::make_error(Code::kMisuse, why + "; nothing was changed"); }

}  // namespace

void Takeover::force(Force how, const std::function<void(Result<std::string>)>& done) {
  const bool belongs = bootstrap_.belongs();
  const Result<std::string> what = belongs ? plan() : first_start_plan();
  // Decided in the same turn as the action. A node that holds data and connects later refuses the unconfirmed round itself.
  const bool needs_confirmation = belongs || bootstrap_.guards_data();
  if (!what || how == Force::kExplain || (how == Force::kFirstStartOnly && needs_confirmation)) return done(what);
  site_.events.add("bootstrap", "forced reconfiguration by the operator");
  if (belongs) return take_over([what, done] { done(what); });
  using Without = Bootstrap::Without;
  bootstrap_.force(how == Force::kDo ? Without::kMissingNodesAndHeldData : Without::kMissingNodes);
  formation_.run();
  done(how == Force::kDo ? *what : std::string());
}

Result<std::string> Takeover::first_start_plan() const {
  if (!site_.life.may_serve()) return hub_.unavailable();
  if (bootstrap_.knows_cluster() && bootstrap_.held())
    return refused(
        "this node cannot use its data, but there is a cluster that it joins: run this on a node that belongs to it. "
        "If there is none any more, restart the nodes that wait, and run this again");
  if (bootstrap_.knows_cluster())
    return refused(
        "this node has no data, but there is a cluster that it joins: run this on a node with its data. Is there none "
        "any more, start all nodes with an empty data_dir");
  std::string who;
  for (const base::NodeId id : bootstrap_.missing()) who += (who.empty() ? "" : ", ") + site_.node_name(id);
  std::string data = bootstrap_.held() ? bootstrap_.held().what : "";
  for (const base::NodeId id : bootstrap_.holders()) data += (data.empty() ? "on " : ", on ") + site_.node_name(id);
  const std::string state =
      data.empty()
          ? "This node has no data. It forms a new cluster"
          : "There is data that cannot be used: " + data +
                ".\nIt stays on the disks, but the new cluster is EMPTY until you import it with hql_import().\n"
                "This node forms a new cluster";
  return state + " with the nodes that it reaches" +
         (who.empty() ? std::string(": all of them.")
                      : ", without " + who + ". These must have no data of another cluster; they join when they come.");
}

bool Takeover::gone(base::NodeId peer) const {
  const auto told = told_.find(peer);
  return told != told_.end() && told->second.unanswered_since != 0 &&
         site_.now() - told->second.unanswered_since > kSilentMax;
}

// What is lost is what this log does not have: so it must be the longest that is left.
Result<std::string> Takeover::plan() const {
  if (const base::Status may = databases_.may_propose(); !may) return may.error();
  if (!driver_.has_core()) return hub_.unavailable();
  const raft::Status raft = driver_.core().status();
  if (raft.leader)
    return refused(site_.node_name(raft.leader.id) +
                   " leads this cluster, or did a moment ago; if it is gone, retry in a few seconds");
  // Counted from the start of this node, when it has not heard a leader since.
  if (static_cast<Micros>(raft.ticks_since_heartbeat) * site_.config.heartbeat_ms * base::kMillisecond < kSettled)
    return refused("this node started, or lost its leader, a moment ago, and may still meet others: try again in " +
                   std::to_string(kSettled / base::kSecond) + " seconds");
  const Quorum votes = quorum_of(raft.configuration, [this](base::Member member) {
    return peers_.reachable(member) && (member == site_.self || !gone(member.id));
  });
  if (votes.reachable >= votes.needed)
    return refused("the cluster has its majority and elects a leader by itself: " + peers_.text(votes));
  if (!raft.may_vote)
    return base::make_error(
        Code::kCorrupt, "the log of this node is damaged: run this on another node with data. Is there none, then " +
                            start_anew(site_.config.data_dir));
  HQL_TRY(may_know_better(raft));
  std::string plan = "This cluster has lost its majority: " + peers_.text(votes) +
                     ".\nThis node can go on without it, as the only voter; the others then join it. Its log ends at " +
                     end_text(raft.last) +
                     ".\nWhat the missing nodes acknowledged after that is lost. Do this only if too few of them come "
                     "back with their data.\n";
  if (!raft.configuration.is_voter(site_.self))
    plan += "This node is only a learner: it may not have caught up with what was acknowledged long ago.\n";
  return plan +
         "Every other member of this cluster, running now or coming back, stops when it meets this node. Restart it: "
         "it quarantines its files (*.aside-...) and gets a snapshot from this node.";
}

// Whoever is connected must have said that it has no longer log, and hears no leader.
base::Status Takeover::may_know_better(const raft::Status& raft) const {
  for (const auto& [id, peer] : peers_.all()) {
    if (gone(id)) continue;
    const auto found = told_.find(id);
    const Told told = found != told_.end() ? found->second : Told{};
    const std::string name = site_.node_name(id);
    if (peer.hello.cluster && site_.now() - told.at > kFresh)
      return refused(name + " is connected and has not said yet where its log ends; try again in some seconds");
    if (told.hears_leader)
      return refused(name + " hears a leader, or did a moment ago; if it is gone, retry in a few seconds");
    if (told.last > raft.last)
      return refused("the log of " + name + " is longer (" + end_text(told.last) + ", here " + end_text(raft.last) +
                     "): run this there");
  }
  return base::ok();
}

// The meta file comes first. After a crash in between this node is without a majority as before, and nobody of the old cluster is let in.
void Takeover::take_over(std::function<void()> done) {
  const Ballot ballot = bootstrap_.takeover_ballot();
  const auto written = [this, ballot, done = std::move(done)] {
    raft::MemberInfo self{site_.self, "", ""};
    if (const NodeAddress* address = site_.config.self()) {
      self.raft_addr = address->raft_addr;
      self.api_addr = address->api_addr;
    }
    bootstrap_.taken_over(ballot);
    driver_.core().take_over(std::move(self));
    driver_.pump();
    formation_.run();
    // The next handshake says to which cluster this node belongs.
    for (const auto& [id, peer] : peers_.all()) peers_.disconnect(id);
    hub_.role_changed();
    done();
  };
  meta_.change([ballot](Meta& meta) { meta.cluster = ballot; }, written);
}

void Takeover::compare_logs() {
  if (driver_.core().leader()) {
    for (auto& [id, told] : told_) told.unanswered_since = 0;
    return;
  }
  for (const auto& [id, peer] : peers_.all()) {
    Told& told = told_[id];
    if (told.unanswered_since == 0) told.unanswered_since = site_.now();
    tell_log_end(id);
  }
}

void Takeover::tell_log_end(base::NodeId to) {
  const raft::Status raft = driver_.core().status();
  base::Writer body;
  write_log_id(body, raft.last);
  body.u8(raft.leader ? 1 : 0);
  peers_.send(to, base::Channel::kControl, FrameKind::kLogEnd, body.view());
}

void Takeover::on_log_end(const Peer& from, const Frame& frame) {
  base::Reader in(frame.body);
  const base::LogId last = read_log_id(in);
  const std::uint8_t hears_leader = in.u8();
  if (!in.at_end() || hears_leader > 1) return peers_.reject(from.member.id, frame);
  told_[from.member.id] = {last, hears_leader == 1, site_.now(), 0};
  if (hears_leader == 0 && driver_.core().leader()) tell_log_end(from.member.id);
}

void Takeover::meet(base::NodeId peer, const Ballot& cluster) {
  const std::string name = site_.node_name(peer);
  if (cluster.takeovers() < bootstrap_.cluster().takeovers()) {
    site_.events.add(
        "peer",
        name + " belongs to the cluster from before the forced reconfiguration: it stops, and joins after a restart");
    return;
  }
  members_.end_this_life(Phase::kStopped, Code::kSuperseded,
                         name +
                             " has removed this node: the cluster lost its quorum and had a forced reconfiguration "
                             "(hiqlite bootstrap --force)");
}

}  // namespace node
