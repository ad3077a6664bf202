// See members.h.
#include "server/audit/members.h"

#include <algorithm>
#include <map>
#include <string>

namespace audit {
namespace {

struct Seat {
  std::string role;
  std::string raft_addr;
  std::string api_addr;
  bool operator==(const Seat&) const = default;
};
using Seats = std::map<base::Member, Seat>;

Seats seats_of(const raft::Configuration& configuration) {
  Seats seats;
  for (const raft::MemberInfo& info : configuration.voters)
    seats[info.member] = {"voter", info.raft_addr, info.api_addr};
  for (const raft::MemberInfo& info : configuration.learners)
    seats[info.member] = {"learner", info.raft_addr, info.api_addr};
  return seats;
}

bool has_node(const Seats& seats, base::NodeId id) {
  return std::any_of(seats.begin(), seats.end(), [id](const auto& each) { return each.first.id == id; });
}

void record_seat(Log& log, base::Index index, const char* action, base::NodeId id, const Seat& seat) {
  const std::string number = std::to_string(id.value);
  Entry entry{action, {"node " + number, seat.raft_addr}};
  entry.with("member", number).with("role", seat.role).with("api_addr", seat.api_addr);
  log.record(entry.with("log_index", std::to_string(index.value)));
}

}  // namespace

void record_members(Log& log, base::Index index, const raft::Configuration& before, const raft::Configuration& after) {
  const Seats known = seats_of(before);
  const Seats seats = seats_of(after);
  for (const auto& [member, seat] : seats) {
    const auto former = known.find(member);
    if (former == known.end())
      record_seat(log, index, has_node(known, member.id) ? "member_replaced" : "member_joined", member.id, seat);
    else if (former->second != seat)
      record_seat(log, index, "member_changed", member.id, seat);
  }
  for (const auto& [member, seat] : known)
    if (!has_node(seats, member.id)) record_seat(log, index, "member_left", member.id, seat);
}

}  // namespace audit
