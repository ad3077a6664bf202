// What a clean stop leaves in the stores (server/service/backup/backups.h). On the thread that stops the node.
// The stored log restores nothing without a base: a full backup of the same cluster, which the log continues.
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/sqlite_handle.h"
#include "base/text/quoting.h"
#include "server/backup/cluster_data.h"
#include "server/service/backup/backups.h"
#include "server/start/launcher_variables.h"

namespace server {
namespace {

constexpr int kBasePollMs = 5;

bool leads_or_might(const node::NodeStatus& status) { return !status.leader_id || status.leader_id == status.node_id; }

void await_all(const std::vector<std::future<void>>& futures, base::Micros deadline) {
  for (const std::future<void>& each : futures) each.wait_for(std::chrono::microseconds(deadline - base::now()));
}

}  // namespace

// A node that has waited for a quorum since its start has acknowledged nothing.
bool Backups::owes_base() const {
  if (!started_ || !led_ || !site_.config.backup_continuous) return false;
  const node::NodeStatus status = site_.node.status();
  return (status.role == "leader" || status.transactions + status.commands > 0) &&
         backup::is_worth_a_backup(site_.node);
}

void Backups::store_base(base::Micros deadline) {
  Targets lacking;
  std::vector<std::future<void>> surveys;
  // A gap that shows only after this point is too late for a backup. A slow listing must leave time for that backup.
  for (const auto& target : site_.targets)
    if (target->has_base()) surveys.push_back(target->survey_again());
  await_all(std::exchange(surveys, {}), base::now() + (deadline - base::now()) / 5);
  for (const auto& target : site_.targets) {
    if (target->has_base()) continue;
    lacking.push_back(target.get());
    surveys.push_back(target->catch_up());
  }
  await_all(surveys, deadline);
  const auto await_backups = [&] {
    for (;; ::poll(nullptr, 0, kBasePollMs)) {
      const bool runs = std::any_of(lacking.begin(), lacking.end(), std::mem_fn(&backup::Target::expects_backup));
      std::erase_if(lacking, std::mem_fn(&backup::Target::has_base));
      if (!runs || base::now() >= deadline) return;
    }
  };
  await_backups();
  if (!lacking.empty() && base::now() < deadline && !base::sqlite_is_gone()) {
    make_backup(lacking, Occasion::kNeeded, [](const Text&) {});  // errors are alarms
    await_backups();
  }
  // The process may end before end_stop() returns.
  for (const backup::Target* const target : lacking)
    base::log_warn("backup: the node stops without a complete full backup in " + target->store().name() +
                   "; keep the data directory");
}

void Backups::begin_stop(base::Micros deadline) {
  if (site_.stopping) return;
  led_ = leads_or_might(site_.node.status());
  if (owes_base()) store_base(deadline);
  end_work();
}

void Backups::end_work() {
  site_.stopping = true;
  for (backup::LazyLane* const lane : {&clock_lane_, &maker_lane_, &restore_lane_, &list_lane_}) lane->stop();
}

void Backups::retire() {
  end_work();
  static_cast<void>(end_stop(0));  // it fails only after store_tail()
}

void Backups::store_tail() {
  owed_base_ = owes_base();  // the first write may have come during the stop
  const bool leads = led_ || site_.node.status().role == "leader";
  for (const auto& target : site_.targets) tails_.push_back(target->store_tail(leads));
}

base::Status Backups::end_stop(base::Micros deadline) {
  await_all(tails_, deadline);
  const bool lacks_tail =
      !tails_.empty() && tails_.back().wait_for(std::chrono::seconds(0)) != std::future_status::ready;
  tails_.clear();
  site_.stopped = true;
  for (const auto& target : site_.targets) target->stop();
  if (!std::exchange(owed_base_, false)) return {};
  backup::Target& target = *site_.targets.back();  // where a restore looks
  // Otherwise the next leader stores the end of the log.
  const bool loses_tail =
      lacks_tail && std::getenv(kEphemeralVariable) != nullptr && site_.node.status().members.size() <= 1;
  if (target.has_base() && !loses_tail) return {};
  const std::string why = target.report().error;
  return base::make_error(
      base::Code::kIo,
      "the node has stopped, but a restore from " + target.store().name() + " may lack acknowledged writes: " +
          (target.has_base() ? "the end of the log is not stored" : "no complete full backup leads to them") + " (" +
          (why.empty() ? "the stop could not wait for that" : why) + "); keep data_dir \"" + site_.config.data_dir +
          "\", start the node again, and run hiqlite backup" + base::data_dir_option(site_.config.data_dir));
}

}  // namespace server
