// Configuration: who votes and who learns, as an entry payload (base::EntryKind::kConfig) and as the core's view of it.
// Joint consensus only (Raft section 6): while `outgoing` is not empty, every decision needs a majority of both.
// Value type, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/format.h"
#include "base/ids.h"
#include "base/result.h"

namespace raft {

inline constexpr std::uint8_t kKvWeightUsual = 100;

struct MemberInfo {
  base::Member member;
  std::string raft_addr;  // "host:port"; empty on an embedded node
  std::string api_addr;
  bool stays_learner = false;               // a learner that is not to become a voter by itself
  std::uint8_t kv_weight = kKvWeightUsual;  // its share of the keys of the store without a leader (kv/placement.h)
  auto operator<=>(const MemberInfo&) const = default;
};

inline constexpr std::size_t kMembersMax = 64;  // per list

struct Configuration {
  std::vector<MemberInfo> voters;      // the (incoming) voters, sorted by member
  std::vector<base::Member> outgoing;  // the old voters during a joint change, else empty
  std::vector<MemberInfo> learners;
  std::vector<base::NodeId> removed;  // by the operator, the latest last: not let in again without being asked for
  base::Format format = base::kFormatBase;  // what the cluster uses once this is committed; it never falls
  auto operator<=>(const Configuration&) const = default;

  [[nodiscard]] bool joint() const { return !outgoing.empty(); }
  [[nodiscard]] bool is_voter(base::Member member) const;  // in voters or outgoing
  [[nodiscard]] bool is_learner(base::Member member) const;
  [[nodiscard]] bool contains(base::Member member) const { return is_voter(member) || is_learner(member); }
  // Everyone to replicate to, each once.
  [[nodiscard]] std::vector<base::Member> all() const;
};

base::Bytes encode(const Configuration& configuration);
// kCorrupt on malformed, duplicate or empty member lists. Hostile input (R18).
base::Result<Configuration> decode_configuration(base::ByteView bytes);

}  // namespace raft
