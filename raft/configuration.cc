// Configuration: membership tests, quorum arithmetic and the payload of a kConfig entry. Callers: the core, node/, status
// tables. Any thread. Little-endian; text is u32 length + bytes:
//
//   0         1          4              8
//   | version | reserved | voter count  | voters: id u64, incarnation u64, raft_addr text, api_addr text, stays u8 ...
//   | outgoing count u32 | outgoing: id u64, incarnation u64 ... | learner count u32 | learners: as voters ...
//   | removed count u32  | removed: id u64 ...
//   | weight count u32   | weights: id u64, incarnation u64, weight u8 ...
//
// The version is the format of the cluster (base/format.h).
// Nothing is written of the weights (of the store without a leader) when every member has the usual one, 100.
// `stays` (a learner that does not become a voter by itself) is 0 or 1, and 0 for a voter. The first three lists are strictly ascending by
// member; there is at least one voter; nobody is voter and learner at once.
#include <algorithm>
#include <iterator>
#include <string_view>

#include "base/bytes.h"
#include "raft/config.h"

namespace raft {

namespace {

constexpr std::size_t kAddressMax = 255;  // bytes: a DNS name and a port
constexpr std::size_t kMemberSize = 16;

bool holds(const std::vector<MemberInfo>& list, base::Member member) {
  return std::any_of(list.begin(), list.end(), [&](const MemberInfo& info) { return info.member == member; });
}

void write_part(base::Writer& out, base::Member member) {
  out.u64(member.id.value);
  out.u64(member.incarnation.value);
}

void write_part(base::Writer& out, const std::vector<MemberInfo>& list) {
  out.u32(static_cast<std::uint32_t>(list.size()));
  for (const MemberInfo& info : list) {
    write_part(out, info.member);
    out.text(info.raft_addr);
    out.text(info.api_addr);
    out.u8(info.stays_learner ? 1 : 0);
  }
}

base::Member get_member(base::Reader& in) {
  const base::NodeId id(in.u64());
  const base::Member member{id, base::Incarnation(in.u64())};
  if (!member) in.fail();
  return member;
}

std::uint32_t get_count(base::Reader& in) {
  const std::uint32_t count = in.u32();
  if (count > kMembersMax || count > in.remaining() / kMemberSize) in.fail();
  return in.ok() ? count : 0;
}

std::vector<MemberInfo> get_infos(base::Reader& in) {
  std::vector<MemberInfo> list;
  for (std::uint32_t left = get_count(in); left > 0 && in.ok(); --left) {
    MemberInfo info;
    info.member = get_member(in);
    info.raft_addr = in.text();
    info.api_addr = in.text();
    const std::uint8_t stays = in.u8();
    info.stays_learner = stays == 1;
    if (stays > 1 || info.raft_addr.size() > kAddressMax || info.api_addr.size() > kAddressMax) in.fail();
    if (!list.empty() && !(list.back().member < info.member)) in.fail();
    list.push_back(std::move(info));
  }
  return list;
}

// Only those that have another one than usual; nothing where all have the usual one.
void put_weights(base::Writer& out, const Configuration& configuration) {
  std::vector<const MemberInfo*> other;
  for (const auto* list : {&configuration.voters, &configuration.learners})
    for (const MemberInfo& info : *list)
      if (info.kv_weight != kKvWeightUsual) other.push_back(&info);
  if (other.empty()) return;
  out.u32(static_cast<std::uint32_t>(other.size()));
  for (const MemberInfo* const info : other) {
    write_part(out, info->member);
    out.u8(info->kv_weight);
  }
}

// In the order in which put_weights() has them.
void get_weights(base::Reader& in, Configuration& configuration) {
  std::uint32_t left = in.u32();
  if (left == 0) in.fail();
  base::Member next = get_member(in);
  for (auto* list : {&configuration.voters, &configuration.learners})
    for (MemberInfo& info : *list) {
      if (!in.ok() || left == 0 || info.member != next) continue;
      info.kv_weight = in.u8();
      if (info.kv_weight == kKvWeightUsual) in.fail();
      if (--left > 0) next = get_member(in);
    }
  if (left > 0) in.fail();
}

}  // namespace

bool Configuration::is_voter(base::Member member) const {
  return holds(voters, member) || std::find(outgoing.begin(), outgoing.end(), member) != outgoing.end();
}

bool Configuration::is_learner(base::Member member) const { return holds(learners, member); }

std::vector<base::Member> Configuration::all() const {
  std::vector<base::Member> members(outgoing);
  for (const MemberInfo& info : voters) members.push_back(info.member);
  for (const MemberInfo& info : learners) members.push_back(info.member);
  std::sort(members.begin(), members.end());
  members.erase(std::unique(members.begin(), members.end()), members.end());
  return members;
}

base::Bytes encode(const Configuration& configuration) {
  base::Writer out;
  out.u8(base::version_of(configuration.format));
  out.u8(0);
  out.u16(0);
  write_part(out, configuration.voters);
  out.u32(static_cast<std::uint32_t>(configuration.outgoing.size()));
  for (const base::Member member : configuration.outgoing) write_part(out, member);
  write_part(out, configuration.learners);
  out.u32(static_cast<std::uint32_t>(configuration.removed.size()));
  for (const base::NodeId id : configuration.removed) out.u64(id.value);
  put_weights(out, configuration);
  return out.take();
}

base::Result<Configuration> decode_configuration(base::ByteView bytes) {
  base::Reader in(bytes);
  Configuration configuration;
  configuration.format = base::format_of(in.u8());
  if (configuration.format == 0) in.fail();
  if (in.u8() != 0) in.fail();
  if (in.u16() != 0) in.fail();
  configuration.voters = get_infos(in);
  for (std::uint32_t left = get_count(in); left > 0 && in.ok(); --left) {
    const base::Member member = get_member(in);
    if (!configuration.outgoing.empty() && !(configuration.outgoing.back() < member)) in.fail();
    configuration.outgoing.push_back(member);
  }
  configuration.learners = get_infos(in);
  for (const MemberInfo& info : configuration.learners)
    if (holds(configuration.voters, info.member)) in.fail();
  for (const MemberInfo& info : configuration.voters)
    if (info.stays_learner) in.fail();
  if (configuration.voters.empty()) in.fail();
  const std::uint32_t removed = in.u32();
  if (removed > kMembersMax) in.fail();
  for (std::uint32_t i = 0; i < removed && in.ok(); ++i) configuration.removed.emplace_back(in.u64());
  if (in.ok() && in.remaining() > 0) get_weights(in, configuration);
  if (!in.at_end()) return base::make_error(base::Code::kCorrupt, "raft configuration: malformed member list");
  return configuration;
}

}  // namespace raft
