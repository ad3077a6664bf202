// How backups start and stop with their node (server/service/backup/backups.h).
#include "server/service/backup/backups.h"

#include <chrono>
#include <utility>

#include "base/os/posix_env.h"
#include "server/backup/cluster_data.h"
#include "server/backup/settings.h"
#include "server/service/backup/backup_restores.h"

namespace server {
namespace {

using base::Micros;
using base::Result;

bool leads_or_might(const node::NodeStatus& status) { return !status.leader_id || status.leader_id == status.node_id; }

}  // namespace

Backups::Backups(node::Node& node, base::Lane& loop, const base::ThreadLane::FailureHandler& on_failure)
    : site_(node),
      loop_(loop),
      clock_lane_("hql-cron", on_failure),
      maker_lane_("hql-backup", on_failure),
      restore_lane_("hql-restore", on_failure),
      list_lane_("hql-list", on_failure) {}

Backups::~Backups() {
  begin_stop();
  end_stop(0);
}

Result<std::unique_ptr<Backups>> Backups::make(node::Node& node, base::Lane& loop,
                                               const base::ThreadLane::FailureHandler& on_failure) {
  std::unique_ptr<Backups> made(new Backups(node, loop, on_failure));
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

void Backups::begin_stop() {
  if (site_.stopping.exchange(true)) return;
  led_ = leads_or_might(site_.node.status());
  for (backup::LazyLane* const lane : {&clock_lane_, &maker_lane_, &restore_lane_, &list_lane_}) lane->stop();
}

void Backups::store_tail() {
  const bool leads = led_ || site_.node.status().role == "leader";
  for (const auto& target : site_.targets) tails_.push_back(target->store_tail(leads));
}

void Backups::end_stop(Micros deadline) {
  for (const std::future<void>& tail : std::exchange(tails_, {}))
    tail.wait_for(std::chrono::microseconds(deadline - base::posix_env().now()));
  site_.stopped = true;
  for (const auto& target : site_.targets) target->stop();
}

}  // namespace server
