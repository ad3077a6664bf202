// See source.h.
#include "server/backup/source.h"

#include <poll.h>

#include "base/os/posix_env.h"
#include "server/backup/answer.h"

namespace backup {

using base::Result;

namespace {

constexpr base::Micros kCatchUpMax = 10 * base::kSecond;

// A record waits for the end of a large commit, and a view for its checkpoint.
bool is_working(node::Node& node) {
  const std::string state = node.status().state;
  return state == "healthy" || state == "catching_up" || state == "degraded";
}

}  // namespace

base::Status Source::may_go_on() const {
  if (!stopping_.load()) return {};
  return interrupted_by_stop();
}

base::Status Source::catch_up() {
  const auto follows = [this] {
    const node::NodeStatus status = node_.status();
    return status.leader_id && status.leader_id != status.node_id;
  };
  for (const base::Micros until = node_.now() + kCatchUpMax; follows();) {
    Answer<base::Index> answer;
    const base::Micros deadline = node_.now() + kCatchUpMax / 4;  // the leader may be lost meanwhile
    node_.barrier(deadline, answer.slot());
    const auto reached = answer.wait(stopping_);
    if (reached) break;
    HQL_TRY(may_go_on());
    const bool may_pass = node_.now() >= deadline && node_.now() < until;
    if (!may_pass && follows())
      return base::make_error(base::Code::kBusy,
                              "this node has not caught up with the leader, so a backup could lack databases (" +
                                  reached.error().message + "); try again, or make it on the leader");
  }
  return {};
}

Result<node::BackupRecord> Source::begin() {
  begun_ = true;
  Answer<node::BackupRecord> answer;
  node_.begin_backup(answer.slot());
  return answer.wait_while(stopping_, [this] { return is_working(node_); });
}

Result<std::shared_ptr<pages::PageView>> Source::view(base::DatabaseId db) {
  Answer<std::shared_ptr<pages::PageView>> answer;
  node_.view_database(db, answer.slot());
  return answer.wait_while(stopping_, [this] { return is_working(node_); });
}

Result<std::vector<base::Entry>> Source::entries(base::Index first, std::size_t bytes_max) {
  Answer<std::vector<base::Entry>> answer;
  node_.read_committed(first, bytes_max, answer.slot());
  return answer.wait(stopping_);
}

std::uint64_t Source::cluster() const {
  constexpr int kLookMs = 5;
  const base::Micros until = base::posix_env().now() + base::kSecond;
  while (node_.status().cluster_id == 0 && !stopping_ && base::posix_env().now() < until) ::poll(nullptr, 0, kLookMs);
  return node_.status().cluster_id;
}

base::Micros Source::clock() const { return base::posix_env().wall_clock() - node_.replicated_now(); }

}  // namespace backup
