// See older_cluster.h.
#include "node/cluster/older_cluster.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/apply/pending_counters.h"
#include "node/apply/user_entries.h"
#include "node/storage/data_dir.h"

namespace node {
namespace {

// A member that has just started may list a node that was removed meanwhile. By then it has met its leader, if there is one.
constexpr base::Micros kLeaderSearchTime = 5 * base::kSecond;
// A caller that hangs up without an invitation is refused for so long. Each accepted call adds lines to the log.
constexpr base::Micros kCallerPause = 10 * base::kSecond;

std::string cluster_name(const Ballot& cluster) { return "cluster " + base::hex16(cluster_id(cluster)); }

}  // namespace

bool OlderCluster::is_replacement(base::NodeId id, const Hello& hello) const {
  const raft::Configuration* const now = members_.latest();
  if (now == nullptr || !lists_only_itself(id, hello)) return false;
  const auto has_its_place = [&](const raft::MemberInfo& info) {
    return info.member.id == id && info.raft_addr == hello.raft_addr && info.member.incarnation != hello.incarnation;
  };
  return hello.cluster.holder == hello.incarnation && !hello.cluster.is_takeover() &&
         (std::any_of(now->voters.begin(), now->voters.end(), has_its_place) ||
          std::any_of(now->learners.begin(), now->learners.end(), has_its_place));
}

bool OlderCluster::meet(base::NodeId id, const Hello& hello) {
  if (!bootstrap_.belongs() || !hello.cluster || hello.cluster == bootstrap_.cluster()) return false;
  std::string text = site_.node_name(id, hello.raft_addr) + " belongs to " + cluster_name(hello.cluster) +
                     ", this node to " + cluster_name(bootstrap_.cluster());
  if (members_.alone()) {
    // Peers::admit() does not refuse a cluster with more forced reconfigurations.
    if (site_.now() < refused_until_[id] && hello.cluster.takeovers() == bootstrap_.cluster().takeovers()) return false;
    refused_until_[id] = site_.now() + kCallerPause;
    text +=
        "; if that cluster lists this node, an invitation follows. Otherwise stop that node, or remove this node's "
        "address from its `join`";
  } else if (is_replacement(id, hello)) {
    text += "; that node has the id and address of a member, and its status says what to do";
  } else {
    return false;
  }
  met_[id] = hello;
  if (text != site_.events.last_error().text) {
    site_.events.add("refused", text);
    base::log_warn("node: " + text);
  }
  site_.events.set_last_error(text);
  return true;
}

base::Status OlderCluster::check_wanted(base::NodeId id, const Hello& hello) const {
  if (hello.cluster || hello.joins || !lists_only_itself(id, hello) || !bootstrap_.belongs() || members_.expects(id))
    return base::ok();
  return base::make_error(base::Code::kRefused, site_.node_name(id, hello.raft_addr) + " is no member of " +
                                                    cluster_name(bootstrap_.cluster()) +
                                                    "; remove its address from `join` of node " +
                                                    std::to_string(site_.self.id.value));
}

void OlderCluster::tick() {
  if (members_.alone()) {
    // It connected while this node wrote its first entry. Its next call comes to meet().
    for (const auto& [id, peer] : peers_.all())
      if (bootstrap_.belongs() && peer.hello.cluster && peer.hello.cluster != bootstrap_.cluster())
        peers_.disconnect(id);
    return;
  }
  if (met_.empty()) return;
  const raft::Status raft = driver_.core().status();
  const base::Micros leaderless =
      static_cast<base::Micros>(raft.ticks_since_heartbeat) * site_.config.heartbeat_ms * base::kMillisecond;
  if (raft.leader ? hub_.lags() : leaderless < kLeaderSearchTime) return;
  BootstrapMessage invitation;
  invitation.kind = BootstrapKind::kInvite;
  invitation.cluster = bootstrap_.cluster();
  invitation.committed = static_cast<bool>(raft.leader);
  for (const auto& [id, hello] : met_) {
    if (is_replacement(id, hello))
      peers_.send_to_other_cluster(id, invitation);
    else
      peers_.disconnect(id);
  }
}

// Even an empty database counts: a program may have it open, and take it for new.
bool OlderCluster::has_data() const {
  const Ledger& ledger = databases_.ledger();
  if (!ledger.databases().empty()) return true;
  if (const auto store = key_values_.status(); store && store->entries > 0) return true;
  return has_user_entries(ledger.shared()->table());
}

// The operator has made this cluster in place of a lost one: from a backup (server/service/backup/cluster_restore.h), or by force over
// quarantined data.
bool OlderCluster::is_recovery() const {
  return !site_.config.backup_restore.empty() || bootstrap_.held() || was_restored(*databases_.shared());
}

void OlderCluster::on_frame(base::NodeId from, base::ByteView bytes) {
  const auto met = met_.find(from);
  if (met == met_.end() || !members_.alone() || yielded_ || !site_.life.may_serve()) return;
  const auto frame = parse_frame(bytes);
  if (!frame || frame->kind != FrameKind::kBootstrap) return;
  const auto message = decode_bootstrap(frame->body);
  if (!message) return peers_.reject(from, *frame);
  if (message->kind != BootstrapKind::kInvite) return;
  refused_until_.erase(from);
  if (const bool has_leader = message->committed; !has_leader && is_recovery()) return;
  // Undecided entries may hold data. The invitation is repeated.
  if (databases_.ledger().at().index < driver_.core().status().last.index && !has_data()) return;
  yield(site_.node_name(from, met->second.raft_addr) + " lists this node as a member of the older " +
        cluster_name(message->cluster));
}

void OlderCluster::yield(const std::string& reason) {
  yielded_ = true;
  const bool keeps_data = has_data();
  driver_.halt();
  driver_.with_log(
      [this, reason, keeps_data](wal::Log&) {
        return (keeps_data ? mark_superseded : end_life)(*site_.parts.env, site_.config.data_dir, reason);
      },
      [this, reason, keeps_data](const base::Status& written) {
        disconnect_all();
        if (!written) return hub_.log_failed(written.error());
        if (keeps_data) return stop_superseded(reason);
        hub_.end(Phase::kStopped,
                 base::make_error(base::Code::kSuperseded, reason + "; restart this node, and it joins that cluster"));
      });
}

void OlderCluster::disconnect_all() {
  for (const auto& [id, hello] : std::exchange(met_, {})) peers_.disconnect(id);
}

void OlderCluster::stop_superseded(const std::string& reason) {
  const std::string& dir = site_.config.data_dir;
  hub_.end(Phase::kStopped,
           base::make_error(base::Code::kSuperseded,
                            reason + ". This node has writes of its own, keeps them in " + dir +
                                "/db, and takes no more. To join that cluster, stop this node, move its data_dir "
                                "away, and start it. If that cluster is obsolete, stop its nodes, delete " +
                                dir + "/superseded, and restart this node"));
}

}  // namespace node
