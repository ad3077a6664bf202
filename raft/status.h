// Status: a copy of what the consensus core knows (Core::status()). Its readers need not include the core. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "raft/config.h"

namespace raft {

using base::Index;
using base::LogId;
using base::Member;
using base::Term;

enum class Role : std::uint8_t { kFollower, kPreCandidate, kCandidate, kLeader, kLearner };
const char* to_string(Role role);

struct PeerStatus {
  Member member;
  bool voter = false;
  Index match;
  Index next;
  Index durable;
  const char* state = "probe";  // probe | replicate | snapshot
  bool recent_active = false;
  bool silent = false;  // for two peer timeouts, in which a quorum has answered
};

struct Status {
  Role role = Role::kFollower;
  Term term;
  Member leader;  // {} = unknown
  Index commit;
  Index durable;  // own durable last index
  LogId last;
  LogId floor;
  Configuration configuration;  // latest in the log (committed or not)
  Index configuration_index;
  bool configuration_committed = false;
  bool own_term_committed = false;  // leader only: an entry of its own term is committed
  std::size_t uncommitted_bytes = 0;
  int ticks_since_quorum = 0;  // leader only
  std::uint64_t term_changes = 0;
  Index applied;
  bool may_vote = true;  // false while the log is damaged (R12)
  Member transfer_to;    // {} = no transfer runs
  // How many appends were refused because they contradict a committed entry. Not 0: this log is wrong.
  std::uint64_t conflicts_below_commit = 0;
  // Not 0: the index of an entry that is committed here, while the leader has committed another entry at that index.
  Index contradicted;
  std::size_t cached_bytes = 0;  // of the payload cache
  // Follower: what the last heartbeat said (bounded reads, R10), and how many ticks ago.
  base::Micros heartbeat_quorum_age = 0;
  std::uint64_t ticks_since_heartbeat = 0;
  std::vector<std::pair<Member, Index>> heartbeat_held;  // committed entries on every voter's disk
  // How many voters answered the leader's last heartbeat and held
  // everything that was committed at the heartbeat before it.
  // 0 without a leader, and while the members change.
  std::uint32_t complete = 0;
  bool mirrored = false;  // leader only: a mirror has every committed entry, and commits wait for it (mirror.cc)
  std::vector<PeerStatus> peers;  // leader only
};

}  // namespace raft
