// What a node tells about its backups, in its status and its metrics (server/service/backup/backups.h). Any thread.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/text/utc_time.h"
#include "server/backup/cluster_data.h"
#include "server/backup/duty.h"
#include "server/service/backup/backups.h"

namespace server {

using base::Json;
using base::Micros;

// watch_door() follows the counter of another node's restore only after a moment.
bool Backups::awaits_data(const node::NodeStatus& status) const {
  return restoring_ || status.data_source || backup::restore_term(site_.node);
}

http::BackupHealth Backups::health() const {
  http::BackupHealth health;
  health.restoring = awaits_data(site_.node.status());
  health.failing = !site_.alarms.text().empty();
  if (verifications_) health.duties.emplace_back(backup::kVerifyDuty);
  for (const auto& target : site_.targets) {
    if (!target->started()) continue;
    const backup::TargetReport report = target->report();
    health.failing = health.failing || !report.error.empty();
    health.targets.push_back({target->name(), report.restorable ? report.restorable->time : 0, report.lag});
    if (!report.duty.empty()) health.duties.push_back(report.duty);
    if (report.is_behind) health.behind.push_back(target->name());
    if (report.shipped)
      health.log_lag = std::max(health.log_lag.value_or(0), base::posix_env().now() - report.shipped_at);
  }
  const bool is_scheduled = site_.config.backup_continuous || backups_.has_value();
  health.is_current = is_scheduled && !health.targets.empty() &&
                      (health.targets.back().restorable_at != 0 || !backup::is_worth_a_backup(site_.node));
  const base::MutexLock lock(mutex_);
  health.last_at = last_at_;
  health.verified_at = verified_at_;
  return health;
}

std::string Backups::warning() const { return backup::uses_key_values(site_.node) ? backup::kKeyValuesLeftOut : ""; }

void Backups::tell_warning() {
  const std::string text = warning();
  if (text.empty()) return;
  base::log_warn("backup: " + text);
  site_.node.note("backup", text);
}

std::string Backups::status() const {
  const auto text_or_null = [](const std::string& text) { return text.empty() ? Json(nullptr) : Json(text); };
  std::string running = site_.restoring.text();
  if (running.empty()) running = site_.making.text();
  const node::NodeStatus status = site_.node.status();
  if (running.empty() && status.data_source)
    running =
        "node " + std::to_string(status.data_source.value) + " brings the first data, by backup_restore or --import";
  std::string error = site_.alarms.text();
  Json targets = Json::array();
  base::Index shipped(UINT64_MAX);
  Micros shipped_at = INT64_MAX;
  for (const auto& target : site_.targets) {
    const backup::TargetReport report = target->report();
    const auto& restorable = report.restorable;
    targets.push_back({{"target", target->name()},
                       {"place", target->store().name()},
                       {"restorable_time", text_or_null(restorable ? base::time_text(restorable->time) : "")},
                       {"restorable_index", restorable ? Json(restorable->index.value) : Json(nullptr)},
                       {"restorable_lag_ms", report.lag ? Json(*report.lag / base::kMillisecond) : Json(nullptr)},
                       {"error", report.error}});
    if (running.empty()) running = report.running;
    if (error.find(report.error) == std::string::npos) error += (error.empty() ? "" : ". ") + report.error;
    shipped = std::min(shipped, report.shipped);
    shipped_at = std::min(shipped_at, report.shipped_at);
  }
  const base::MutexLock lock(mutex_);
  Json json = {{"running", text_or_null(running)}, {"last", text_or_null(last_)}, {"error", error}};
  for (const char* const key : {"restorable_time", "restorable_index", "restorable_lag_ms"})
    json[key] = targets.back()[key];
  json["warning"] = warning();
  json["restoring"] = awaits_data(status);
  json["verified_time"] = text_or_null(verified_at_ != 0 ? base::time_text(verified_at_) : "");
  json["log_index"] = shipped ? Json(shipped.value) : Json(nullptr);
  json["log_lag_ms"] = shipped ? Json((base::posix_env().now() - shipped_at) / base::kMillisecond) : Json(nullptr);
  json["targets"] = std::move(targets);
  return base::dump_json(json);
}

}  // namespace server
