// How backups start with their node (server/service/backup/backups.h).
#include "server/service/backup/backups.h"

#include "base/os/posix_env.h"
#include "server/backup/cluster_data.h"
#include "server/backup/settings.h"
#include "server/service/backup/backup_restores.h"

namespace server {

using base::Result;

Backups::Backups(node::Node& node, base::Lane& loop, const base::ThreadLane::FailureHandler& on_failure)
    : site_(node),
      loop_(loop),
      clock_lane_("hql-cron", on_failure),
      maker_lane_("hql-backup", on_failure),
      restore_lane_("hql-restore", on_failure),
      list_lane_("hql-list", on_failure) {}

Backups::~Backups() {
  begin_stop(0);
  static_cast<void>(end_stop(0));  // it fails only after store_tail()
}

Result<std::unique_ptr<Backups>> Backups::make(node::Node& node, const audit::SharedLog& audit, base::Lane& loop,
                                               const base::ThreadLane::FailureHandler& on_failure) {
  std::unique_ptr<Backups> made(new Backups(node, loop, on_failure));
  made->site_.audit = audit;
  HQL_ASSIGN(settings, backup::read_settings(node.config()));
  HQL_TRY(made->site_.open(settings, on_failure));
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
  const node::Config& config = site_.node.config();
  if (!first_) start_targets();
  if (!first_) loop_.post([this] { watch_door(); });
  if (first_ || backups_ || verifications_ || config.backup_continuous) clock_lane_.post([this] { tick(); });
}

// A folder that nobody has asked for stays uncreated, and has no thread.
void Backups::start_targets() {
  const node::Config& config = site_.node.config();
  const auto there = base::posix_env().exists(backup::backup_folder(config));
  const bool uses_folder = config.backup_continuous || !config.backup_cron.empty() || (there && *there);
  for (const auto& target : site_.targets)
    if (uses_folder || target != site_.targets.front()) target->start();
}

}  // namespace server
