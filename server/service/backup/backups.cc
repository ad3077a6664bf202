// How backups start with their node (server/service/backup/backups.h).
#include "server/service/backup/backups.h"

#include "base/os/posix_env.h"
#include "server/backup/cluster_data.h"
#include "server/backup/settings.h"
#include "server/service/backup/backup_restores.h"
#include "server/start/inputs.h"

namespace server {

using base::Result;

Backups::Backups(const Parts& parts, node::Config config)
    : site_(parts.node, std::move(config), parts.held),
      loop_(parts.loop),
      clock_lane_("hql-cron", parts.on_failure),
      maker_lane_("hql-backup", parts.on_failure),
      restore_lane_("hql-restore", parts.on_failure),
      list_lane_("hql-list", parts.on_failure) {}

Backups::~Backups() {
  begin_stop(0);
  static_cast<void>(end_stop(0));  // it fails only after store_tail()
}

Result<std::shared_ptr<Backups>> Backups::make(const Parts& parts, node::Config config) {
  node::Node& node = parts.node;
  const auto read = read_backup_settings(config);
  if (!read && !config.backup_restore.empty()) return read.error();
  if (!read) {
    config.backup_continuous = false;
    config.backup_cron.clear();
    config.s3_url.clear();
  }
  const backup::Settings settings = read ? *read : backup::Settings();
  std::shared_ptr<Backups> made(new Backups(parts, std::move(config)));
  made->site_.audit = parts.audit;
  if (!read) made->usable_ = read.error();
  made->site_.alarms.report(backup::Cause::kSettings, made->usable_);
  HQL_TRY(made->site_.open(settings, parts.on_failure));
  remove_past(made->site_);
  for (const char* const left : {"backup-work", "restore-work", "verify-work", "begin-work"})
    backup::remove_leftovers(base::posix_env(), made->site_.room(left));
  if (settings.restore) {
    made->first_.emplace(made->site_, *settings.restore).begin();
    made->restoring_ = true;
  } else if (backup::restore_term(node)) {
    node.close_door();
    made->restoring_ = true;
  }
  if (settings.backups) made->backups_.emplace(*settings.backups);
  if (settings.verifications) made->verifications_.emplace(*settings.verifications);
  return made;
}

void Backups::start() {
  started_ = true;
  const node::Config& config = site_.config;
  if (!first_) start_targets();
  if (!first_) watch_door_at(base::now());
  if (first_ || backups_ || verifications_ || config.backup_continuous) clock_lane_.post([this] { tick(); });
}

// A folder that nobody has asked for stays uncreated, and has no thread.
void Backups::start_targets() {
  const node::Config& config = site_.config;
  const auto there = base::posix_env().exists(backup::backup_folder(config));
  const bool uses_folder = config.backup_continuous || !config.backup_cron.empty() || (there && *there);
  for (const auto& target : site_.targets)
    if (uses_folder || target != site_.targets.front()) target->start();
}

}  // namespace server
