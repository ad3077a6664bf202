// See followed.h.
#include "changes/followed.h"

#include <algorithm>
#include <utility>

#include "backup/maker.h"
#include "base/log.h"
#include "base/posix_env.h"
#include "cache/answers.h"
#include "pages/tx.h"

namespace changes {

using base::Index;
using base::Micros;
using base::Status;

namespace {

// Keys that no request has: those of clients are printable.
constexpr char kStandby[] =
    "\x01"
    "standby ";
constexpr char kDatabase[] =
    "\x01"
    "database ";

constexpr Micros kFollowedTime = Micros{24} * 3600 * base::kSecond;
constexpr Micros kNotedAgain = kFollowedTime / 24;  // streams that last for long note it again
constexpr Micros kBehind = 600 * base::kSecond;     // a standby is so old, or has so much of the log before it
constexpr std::uint64_t kBehindBytes = std::uint64_t{128} << 20;
constexpr Micros kMovePause = 10 * base::kSecond;
constexpr Micros kRetry = 5 * base::kSecond;
constexpr Micros kCommandMax = 10 * base::kSecond;
constexpr std::size_t kNamesAtOnce = 1000;

cache::SharedEntry entry_of(node::Node& node, const std::string& key) {
  return node.shared()->table().find({cache::kAnswers, key});
}

std::string standby_key(base::NodeId node, const std::string& database) {
  return kStandby + std::to_string(node.value) + " " + database;
}

void put(node::Node& node, const std::string& key, Micros ttl) {
  cache::Put command;
  command.cache = cache::kAnswers;
  command.key = key;
  command.value = std::int64_t{1};
  command.ttl = ttl;
  node.apply(std::move(command), node.now() + kCommandMax, [](const base::Result<cache::Applied>&) {});
}

}  // namespace

bool Followed::any(node::Node& node) {
  return !webhook_settings(node.config()).url.empty() || entry_of(node, cache::kFollowed) != nullptr;
}

void Followed::note(node::Node& node, const std::string& database) {
  for (const std::string& key : {std::string(cache::kFollowed), kDatabase + database}) {
    const cache::SharedEntry known = entry_of(node, key);
    if (known != nullptr && known->expires > node.replicated_now() + kFollowedTime - kNotedAgain) continue;
    // Without a quorum this is for nothing; whoever listens then is noted later.
    put(node, key, kFollowedTime);
  }
}

base::Result<const Standby*> Followed::get(const std::string& database) {
  const bool begun = node_.status().cluster_id != 0;
  if (begun && standbys_.count(database) == 0) {
    if (wanted().count(database) == 0) return nullptr;
    keep_or_tell(database);
  }
  const auto found = standbys_.find(database);
  if (found != standbys_.end() && found->second) return found->second.get();
  return base::make_error(base::Code::kBusy,
                          "this node is about to copy database \"" + database + "\"; try again soon");
}

bool Followed::everywhere(node::Node& node, const std::string& database) {
  for (const node::MemberStatus& member : node.status().members)
    if (member.reachable && entry_of(node, standby_key(member.id, database)) == nullptr) return false;
  return entry_of(node, standby_key(node.config().node_id, database)) != nullptr;
}

std::set<std::string> Followed::wanted() const {
  std::set<std::string> out;
  const WebhookSettings hook = webhook_settings(node_.config());
  const bool any_stream = entry_of(node_, cache::kFollowed) != nullptr;
  base::DatabaseId after;
  for (;;) {
    const std::vector<node::DatabaseStatus> some = node_.databases(after, kNamesAtOnce);
    for (const node::DatabaseStatus& each : some)
      if ((!hook.url.empty() && each.name == hook.database) ||
          (any_stream && entry_of(node_, kDatabase + each.name) != nullptr))
        out.insert(each.name);
    if (some.size() < kNamesAtOnce) return out;
    after = some.back().id;
  }
}

void Followed::look_at_log() {
  const node::NodeStatus status = node_.status();
  if (status.log_bytes > log_bytes_) written_ += status.log_bytes - log_bytes_;  // it becomes shorter at times
  log_bytes_ = status.log_bytes;
  points_.push_back({node_.now(), node_.applied(), written_});
  const auto old = [&](const Point& point) {
    return point.time + kBehind <= node_.now() || point.written + kBehindBytes <= written_;
  };
  while (points_.size() > 1 && old(points_[1])) points_.pop_front();
}

// Up to where the standby may move now; 0: not at all.
Index Followed::due(const std::string& database) const {
  const Point& oldest = points_.front();
  const bool is_old = oldest.time + kBehind <= node_.now() || oldest.written + kBehindBytes <= written_;
  if (!is_old) return {};
  const WebhookSettings hook = webhook_settings(node_.config());
  if (hook.url.empty() || database != hook.database) return oldest.index;
  const auto position = webhook_position(node_, hook);
  return position ? std::min(*position, oldest.index) : oldest.index;
}

Status Followed::keep(const std::string& database) {
  auto& standby = standbys_[database];
  if (!standby) {
    HQL_TRY(base::posix_env().make_dir(folder_));
    HQL_ASSIGN(begun, Standby::begin(source_, database, folder_ + "/" + database));
    standby = std::move(begun);
    const std::string key = standby_key(node_.config().node_id, database);
    if (entry_of(node_, key) == nullptr) put(node_, key, 0);
    return {};
  }
  const Index target = due(database);
  return target > standby->at() ? standby->advance(source_, target) : base::ok();
}

// Also what an earlier process has left.
void Followed::remove_others(const std::set<std::string>& names) {
  base::Env& env = base::posix_env();
  const auto there = env.list(folder_);
  if (!there) return;
  const std::string inside = folder_ + "/";
  for (const std::string& name : *there) {
    if (names.count(name) != 0) continue;
    standbys_.erase(name);
    if (pages::valid_database_name(name)) backup::remove_work_folder(env, inside + name);
  }
}

void Followed::tick() {
  if (node_.status().cluster_id == 0) return;  // it has not begun yet
  look_at_log();
  const auto names = wanted();
  remove_others(names);
  const Micros now = node_.now();
  const bool moves = now >= moved_at_ + kMovePause;
  if (moves) moved_at_ = now;
  for (const std::string& name : names)
    if (standbys_.count(name) == 0 || moves) keep_or_tell(name);
}

void Followed::keep_or_tell(const std::string& database) {
  if (again_[database] > node_.now()) return;
  const Status kept = keep(database);
  if (kept) return;
  standbys_.erase(database);
  if (kept.error().code == base::Code::kStopped) return;
  again_[database] = node_.now() + kRetry;
  base::log_warn("changes: the standby of " + database + " is made anew: " + kept.error().message);
}

}  // namespace changes
