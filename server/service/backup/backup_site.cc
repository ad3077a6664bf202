// See backup_site.h.
#include "server/service/backup/backup_site.h"

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "net/crypto.h"
#include "server/backup/answer.h"
#include "server/backup/settings.h"

namespace server {

using base::Result;
using base::Status;

BackupSite::BackupSite(node::Node& given, node::Config settings, const std::atomic<bool>& is_held)
    : node(given),
      config(std::move(settings)),
      held(is_held),
      env(base::posix_env(), given.config().data_dir),
      alarms(given, "") {}

Status BackupSite::open(const backup::Settings& settings, const base::ThreadLane::FailureHandler& on_failure) {
  keys = settings.keys;
  for (const std::string& doubt : settings.doubts) base::log_warn("backup: " + doubt);
  const auto add = [&](const char* name, const std::string& duty, int days, std::unique_ptr<backup::Store> patient,
                       std::unique_ptr<backup::Store> quick) {
    const std::string folder = room("ship-work-" + std::to_string(targets.size()));
    backup::remove_leftovers(base::posix_env(), folder);
    targets.push_back(std::make_unique<backup::Target>(
        node, backup::TargetParams{name, duty, config, keys, days, folder, std::move(patient), std::move(quick),
                                   stopping, stopped, held, env, on_failure}));
  };
  // The log is stored even when the disk is nearly full: the node writes as much of it itself.
  const std::string folder = backup::backup_folder(config);
  const std::string duty = config.backup_dir.empty() ? "folder of node " + std::to_string(config.node_id.value) : "";
  add("local", duty, config.backup_keep_days_local, backup::open_folder(env, folder),
      backup::open_folder(base::posix_env(), folder));
  if (config.s3_url.empty()) return {};
  backup::S3Place place = backup::s3_place(config);
  place.stopping = &stopping;
  HQL_ASSIGN(patient, backup::open_s3(env, place));
  place.stopping = &stopped;
  place.patience = backup::Patience::kShort;
  HQL_ASSIGN(quick, backup::open_s3(env, place));
  HQL_ASSIGN(digest, net::sha256(base::view_of(place.url + " " + place.bucket + " " + place.prefix)));
  add("s3", "s3 " + base::hex(digest), config.backup_keep_days, std::move(patient), std::move(quick));
  return {};
}

Result<std::vector<backup::Target*>> BackupSite::targets_named(const std::string& name) const {
  std::vector<backup::Target*> found;
  for (const auto& target : targets)
    if (name.empty() || name == target->name()) found.push_back(target.get());
  if (!found.empty()) return found;
  return base::make_error(base::Code::kArgument,
                          "target \"" + name + "\": expected local, or s3 when the configuration has s3_url");
}

Result<backup::Target*> BackupSite::target_named(const std::string& name) const {
  HQL_ASSIGN(found, targets_named(name));
  return found.back();
}

Result<backup::Restored> BackupSite::restore(base::Env& files, backup::Target& target, const std::string& folder,
                                             const backup::RestoreWish& wish) {
  const auto progress = [this](const backup::Progress& how_far) -> Status {
    restoring.say(to_string(how_far));
    if (!stopping) return {};
    return backup::interrupted_by_stop();
  };
  const auto damaged = [&target](const std::string& key, const std::string& why) { target.found_damaged(key, why); };
  auto restored = backup::restore(files, target.store(), keys, folder, wish, {progress, damaged});
  restoring.say("");
  if (!restored) return restored;
  for (const auto* const texts : {&restored->damage, &restored->notes})
    for (const std::string& text : *texts) base::log_warn("backup: " + text);
  return restored;
}

}  // namespace server
