// See backup_watch.h.
#include "server/cluster/backup_watch.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "node/config/config_keys.h"
#include "server/backup/duty.h"

namespace server {
namespace {

constexpr base::Micros kHeartbeatEvery = 60 * base::kSecond;
constexpr base::Micros kHeartbeatRetry = 10 * base::kSecond;
constexpr base::Micros kOrphanedAfter = 10 * base::kSecond;  // longer than a restart
constexpr base::Micros kMakerWriteMax = 2 * base::kSecond;
constexpr long kHeartbeatSecondsMax = 10;

bool says(const std::map<base::NodeId, std::string>& words, base::NodeId id, const char* key) {
  const auto word = words.find(id);
  const base::Json said = base::read_json_or_discard(word != words.end() ? word->second : "");
  return said.contains(key) && said.at(key) == true;
}

bool is_of_backups(const http::Warning& warning) { return warning.kind.starts_with("backup_"); }

}  // namespace

bool is_all_well(const http::Readings& readings, const std::vector<http::Warning>& warnings,
                 const std::map<base::NodeId, std::string>& words) {
  const node::NodeStatus& status = readings.status;
  bool is_current = readings.backups.is_current;
  for (const node::MemberStatus& member : status.members) {
    if (member.id == status.node_id) continue;
    if (!member.reachable || !says(words, member.id, "healthy")) return false;
    is_current = is_current || says(words, member.id, "backup_current");
  }
  return is_current && status.complete && !readings.backups.restoring &&
         std::none_of(warnings.begin(), warnings.end(), is_of_backups);
}

BackupWatch::BackupWatch(node::Node& node, const std::atomic<bool>& stopping,
                         const base::ThreadLane::FailureHandler& on_failure)
    : node_(node),
      stopping_(stopping),
      maker_(node, "backups", stopping),
      has_maker_at_(base::now()),
      caller_("hql-heartbeat", on_failure) {}

std::string BackupWatch::find_orphans(const node::NodeStatus& status, bool is_turned_off) {
  const auto words = node_.peer_vitals();
  const std::string own = base::hex16(status.incarnation.value);
  std::set<std::string> makers;
  if (http::has_backup(*node_.live_config())) makers.insert(own);
  for (const node::MemberStatus& member : status.members)
    if (member.reachable && says(words, member.id, "has_backup")) makers.insert(base::hex16(member.incarnation.value));
  const std::string named = maker_.read();
  const bool takes_over = makers.contains(own) && !makers.contains(named) && status.members.size() > 1;
  const bool ends = makers.empty() && !named.empty() && (named == own || is_turned_off);
  if ((takes_over || ends) && has_caught_up(status) && !status.data_source)  // else the next tick tries again
    static_cast<void>(maker_.update(node_.now() + kMakerWriteMax, [&](const std::string& now) {
      return now != named ? now : takes_over ? own : "";
    }));
  if (!makers.empty() || named.empty() || ends) has_maker_at_ = base::now();
  if (base::now() < has_maker_at_ + kOrphanedAfter) return "";
  return "no running node makes backups, since the one with those keys is gone; start that node, or give the keys to "
         "all nodes by `hiqlite config set`. To do without backups, set backup_continuous=false that way";
}

// A node logs its own backup alarms with their cause (server/backup/alarms.h).
void BackupWatch::report(const http::Readings& readings, const std::vector<http::Warning>& warnings) {
  std::set<std::string> texts;
  for (const http::Warning& warning : warnings)
    if (is_of_backups(warning) && (warning.kind != "backup_fails" || warning.node != readings.status.node_id))
      texts.insert(warning.text);
  for (const std::string& text : texts)
    if (!told_.contains(text)) base::log_warn("backup: " + text);
  for (const std::string& text : std::exchange(told_, texts))
    if (!texts.contains(text)) base::log_warn("backup: this warning has ended: " + text.substr(0, text.find(';')));

  const std::string url = node_.live_config()->heartbeat_url;
  if (url.empty() || base::now() < call_at_) return;
  const auto words = node_.peer_vitals();
  if (!is_all_well(readings, warnings, words) ||
      backup::has_duty(backup::kHeartbeatDuty, readings.status, words) != true)
    return;
  call_at_ = base::now() + kHeartbeatEvery;
  caller_.post([this, url] { call(url); });
}

void BackupWatch::call(const std::string& url) {
  net::HttpRequest request;
  request.url = url;
  request.shown_url = node::without_secrets(url);
  request.stopping = &stopping_;
  request.seconds_max = kHeartbeatSecondsMax;
  const auto answer = net::HttpClient().send(request);
  const std::string trouble = !answer ? answer.error().message
                              : answer->succeeded()
                                  ? ""
                                  : request.shown_url + " answers with status " + std::to_string(answer->status);
  if (!trouble.empty()) call_at_ = base::now() + kHeartbeatRetry;
  if (stopping_ || std::exchange(call_trouble_, trouble) == trouble || trouble.empty()) return;
  base::log_warn("heartbeat_url: " + trouble);
  node_.note("error", "heartbeat_url: " + trouble);
}

}  // namespace server
