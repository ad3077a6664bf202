// See backup_schedule.h.
#include "server/service/backup/backup_schedule.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace server {
namespace {

constexpr base::Micros kTurn = 600 * base::kSecond;

}  // namespace

int backup_rank(const node::NodeStatus& status) {
  std::vector<std::pair<int, base::NodeId>> order;
  for (const node::MemberStatus& member : status.members) {
    const int kind = member.id == status.leader_id ? 2 : member.role == "learner" ? 0 : 1;
    if (member.reachable || member.id == status.node_id) order.emplace_back(kind, member.id);
  }
  std::sort(order.begin(), order.end());
  const auto is_own = [&](const auto& each) { return each.second == status.node_id; };
  return static_cast<int>(std::find_if(order.begin(), order.end(), is_own) - order.begin());
}

std::optional<base::Micros> BackupSchedule::turn(base::Micros now, int rank) {
  if (!due_) due_ = cron_.next(now);
  if (due_ && now >= *due_) {
    const Turn next{*due_, *due_ + rank * kTurn};
    if (!turn_ || next.at < turn_->at) turn_ = next;  // else a frequent schedule would put it off for ever
    due_ = cron_.next(now);
  }
  if (!turn_ || now < turn_->at) return std::nullopt;
  const base::Micros due = turn_->due;
  turn_.reset();
  return due;
}

}  // namespace server
