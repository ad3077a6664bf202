// See followed.h.
#include "server/changes/followed.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "cache/answers.h"
#include "pages/tx.h"
#include "server/backup/work_folder.h"
#include "server/changes/log_reading.h"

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
constexpr Micros kMovePause = 10 * base::kSecond;   // each move syncs the copy, and each report is a log entry
constexpr Micros kAskedTime = 60 * base::kSecond;
constexpr Micros kRetry = 5 * base::kSecond;
constexpr Micros kCommandMax = 10 * base::kSecond;
constexpr std::size_t kNamesAtOnce = 1000;
constexpr std::int64_t kNoPosition = 1;  // what older releases report; no database is as old as entry 1

cache::SharedEntry entry_of(node::Node& node, const std::string& key) {
  return node.shared()->table().find({cache::kAnswers, key});
}

std::string standby_key(base::NodeId node, const std::string& database) {
  return kStandby + std::to_string(node.value) + " " + database;
}

// The oldest position that the member has reported; 0: none.
Index reported_by(node::Node& node, base::NodeId member, const std::string& database) {
  const cache::SharedEntry entry = entry_of(node, standby_key(member, database));
  const auto* const value = entry != nullptr ? std::get_if<std::int64_t>(&entry->value) : nullptr;
  return value != nullptr && *value > kNoPosition ? Index(static_cast<std::uint64_t>(*value)) : Index();
}

void put(node::Node& node, const std::string& key, std::int64_t value, Micros ttl) {
  cache::Put command;
  command.cache = cache::kAnswers;
  command.key = key;
  command.value = value;
  command.ttl = ttl;
  node.apply(std::move(command), node.now() + kCommandMax, [](const base::Result<cache::Applied>&) {});
}

}  // namespace

bool Followed::any(node::Node& node) {
  return !webhook_settings(node).url.empty() || entry_of(node, cache::kFollowed) != nullptr;
}

void Followed::note(node::Node& node, const std::string& database) {
  for (const std::string& key : {std::string(cache::kFollowed), kDatabase + database}) {
    const cache::SharedEntry known = entry_of(node, key);
    if (known != nullptr && known->expires > node.replicated_now() + kFollowedTime - kNotedAgain) continue;
    // Without a quorum this is for nothing; whoever listens then is noted later.
    put(node, key, 1, kFollowedTime);
  }
}

base::Result<const Standby*> Followed::get(const std::string& database) {
  if (node_.status().cluster_id != 0) {
    Kept& kept = kept_[database];
    kept.asked_until = node_.now() + kAskedTime;
    note(node_, database);
    make_usable(database, kept);
    if (kept.standby) return kept.standby.get();
  }
  return base::make_error(base::Code::kBusy,
                          "this node is about to copy database \"" + database + "\"; try again soon");
}

std::vector<node::MemberStatus> Followed::holders(const std::string& database, Index position) const {
  std::vector<node::MemberStatus> out;
  for (const node::MemberStatus& member : node_.status().members) {
    if (!member.reachable || member.id == node_.config().node_id) continue;
    if (const Index oldest = reported_by(node_, member.id, database); oldest && oldest <= position)
      out.push_back(member);
  }
  return out;
}

bool Followed::everywhere(node::Node& node, const std::string& database) {
  for (const node::MemberStatus& member : node.status().members)
    if (member.reachable && entry_of(node, standby_key(member.id, database)) == nullptr) return false;
  return entry_of(node, standby_key(node.config().node_id, database)) != nullptr;
}

std::set<std::string> Followed::wanted() const {
  std::set<std::string> out;
  const WebhookSettings hook = webhook_settings(node_);
  const bool any_stream = entry_of(node_, cache::kFollowed) != nullptr;
  for (const auto& [name, kept] : kept_)
    if (kept.asked_until > node_.now() && node_.database_id(name)) out.insert(name);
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

// The position of a webhook whose server still lacks commits of this database; 0: there is none.
Index Followed::unposted(const std::string& database, const Standby& standby) const {
  const WebhookSettings hook = webhook_settings(node_);
  if (hook.url.empty() || database != hook.database) return {};
  const auto position = webhook_position(node_, hook);
  const auto last = last_transaction(node_, standby.id());
  return position && (!last || *last > *position) ? *position : Index();
}

// A standby is useless when the log no longer continues it, and when its database was dropped and created again.
void Followed::make_usable(const std::string& database, Kept& kept) {
  if (kept.standby && kept.standby->has_log(source_) && node_.database_id(database) == kept.standby->id()) return;
  kept.standby.reset();
  if (kept.again > node_.now()) return;
  if (const Status made = base::posix_env().make_dir(folder_); !made) return give_up(database, kept, made.error());
  auto begun = Standby::begin(source_, database, folder_ + "/" + database);
  if (!begun) return give_up(database, kept, begun.error());
  kept.standby = std::move(*begun);
  report(database, kept);
}

void Followed::move(const std::string& database, Kept& kept, Index too_old, Index too_far) {
  Index target = too_far;
  if (node_.now() >= kept.moved + kMovePause) {
    kept.moved = node_.now();
    target = std::max(target, too_old);
  }
  target = std::min(target, node_.applied());
  if (const Index position = unposted(database, *kept.standby)) target = std::min(target, position);
  if (target > kept.standby->at()) {
    const Status moved = kept.standby->advance(source_, target);
    if (!moved) return give_up(database, kept, moved.error());
  }
  if (node_.now() >= kept.reported + kMovePause) report(database, kept);
}

void Followed::report(const std::string& database, Kept& kept) {
  const base::NodeId self = node_.config().node_id;
  const Index oldest = kept.standby->oldest();
  if (reported_by(node_, self, database) == oldest) return;
  kept.reported = node_.now();
  put(node_, standby_key(self, database), static_cast<std::int64_t>(oldest.value), 0);
}

void Followed::give_up(const std::string& database, Kept& kept, const base::Error& why) {
  kept.standby.reset();
  // The log has moved, or the node is catching up: the next attempt need not wait.
  if (why.code == base::Code::kStopped || why.code == base::Code::kBusy || why.code == base::Code::kTimeout) return;
  kept.again = node_.now() + kRetry;
  base::log_warn("changes: the standby of " + database + " is rebuilt: " + why.message);
}

// Also what an earlier process has left.
void Followed::remove_others(const std::set<std::string>& names) {
  base::Env& env = base::posix_env();
  std::erase_if(kept_, [&](const auto& each) { return names.count(each.first) == 0; });
  const auto there = env.list(folder_);
  if (!there) return;
  const std::string inside = folder_ + "/";
  for (const std::string& name : *there) {
    if (names.count(name) != 0) continue;
    if (pages::valid_database_name(name)) backup::remove_work_folder(env, inside + name);
  }
}

void Followed::tick() {
  if (node_.status().cluster_id == 0) return;  // it has not begun yet
  const auto names = wanted();
  remove_others(names);
  std::optional<Index> oldest;
  for (const std::string& name : names) {
    Kept& kept = kept_[name];
    make_usable(name, kept);
    if (kept.standby) oldest = std::min(kept.standby->at(), oldest.value_or(kept.standby->at()));
  }
  const bool all_made =
      std::all_of(kept_.begin(), kept_.end(), [](const auto& each) { return each.second.standby != nullptr; });
  log_read_ = all_made ? oldest.value_or(node_.applied()).value : 0;
  if (!oldest) {
    ruler_ = {};
    return;
  }
  // What cannot be read now is read at the next tick. A standby that meets the same error reports it.
  static_cast<void>(ruler_.measure(source_, *oldest));
  const Index too_old = ruler_.too_old(node_);
  const Index too_far = ruler_.too_far(node_);
  for (auto& [name, kept] : kept_)
    if (kept.standby) move(name, kept, too_old, too_far);
}

}  // namespace changes
