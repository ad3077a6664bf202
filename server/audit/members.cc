// See members.h.
#include "server/audit/members.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "raft/status.h"

namespace audit {
namespace {

constexpr base::Micros kLookEvery = 100 * base::kMillisecond;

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

// The tasks on the loop share it.
class MemberWatch : public std::enable_shared_from_this<MemberWatch> {
 public:
  MemberWatch(node::Node& node, base::Lane& loop, SharedLog log) : node_(node), loop_(loop), log_(std::move(log)) {}

  void look() {
    loop_.post_at(node_.now() + kLookEvery, [self = shared_from_this()] { self->look(); });
    const raft::Status status = node_.raft_status();
    const bool leads = status.role == raft::Role::kLeader;
    // A leader that removes itself steps down as the change commits.
    const bool records = std::exchange(led_, leads) || leads;
    if (status.configuration.joint() || (!status.configuration_committed && !known_.empty())) return;
    Seats seats = seats_of(status.configuration);
    if (records && !known_.empty()) record_changes(seats);
    known_ = std::move(seats);
  }

 private:
  void record_changes(const Seats& seats) const {
    for (const auto& [member, seat] : seats) {
      const auto before = known_.find(member);
      if (before == known_.end())
        record_seat(has_node(known_, member.id) ? "member_replaced" : "member_joined", member.id, seat);
      else if (before->second != seat)
        record_seat("member_changed", member.id, seat);
    }
    for (const auto& [member, seat] : known_)
      if (!has_node(seats, member.id)) record_seat("member_left", member.id, seat);
  }

  void record_seat(const char* action, base::NodeId id, const Seat& seat) const {
    const std::string number = std::to_string(id.value);
    Entry entry{action, {"node " + number, seat.raft_addr}};
    log_->record(entry.with("member", number).with("role", seat.role).with("api_addr", seat.api_addr));
  }

  node::Node& node_;
  base::Lane& loop_;
  const SharedLog log_;
  Seats known_;  // empty until this node belongs to a cluster
  bool led_ = false;
};

}  // namespace

void watch_members(node::Node& node, base::Lane& loop, const SharedLog& log) {
  if (!log->is_on() || !node.config().listens()) return;
  loop.post([watch = std::make_shared<MemberWatch>(node, loop, log)] { watch->look(); });
}

}  // namespace audit
