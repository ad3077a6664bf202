// What backups do by the clock: schedules, and the restore that a new cluster begins with (server/service/backup/backups.h).
#include <algorithm>
#include <utility>

#include "base/os/posix_env.h"
#include "server/backup/cluster_data.h"
#include "server/backup/duty.h"
#include "server/service/backup/backups.h"

namespace server {
namespace {

using backup::Cause;
using base::Micros;

constexpr Micros kTick = base::kSecond;
constexpr Micros kRestoreTick = 100 * base::kMillisecond;
constexpr Micros kVerifyRetry = 600 * base::kSecond;

}  // namespace

void Backups::tick() {
  if (site_.stopping) return;
  if (late_) look_for_late_backups();
  if (first_) begin_cluster();
  if (!first_ && !site_.held) {
    const node::NodeStatus status = site_.node.status();
    make_due_backups(status);
    verify_if_due(status);
    if (site_.config.backup_continuous || backups_)
      if (!warning().empty() && !std::exchange(has_warned_, true)) tell_warning();
  }
  clock_lane_.post_at(base::posix_env().now() + (first_ ? kRestoreTick : kTick), [this] { tick(); });
}

void Backups::begin_cluster() {
  const auto done = first_->go_on();
  if (!done) site_.alarms.report(Cause::kRestore, done.error());
  if (!done || !*done) return;
  late_ = first_->setting();
  first_.reset();
  site_.restoring.say("");
  site_.alarms.clear(Cause::kRestore);
  restoring_ = false;
  start_targets();
}

// A program that has a database open must not see it replaced. So only the next start restores beside one.
void Backups::look_for_late_backups() {
  const auto shared = site_.node.shared();
  const bool has_begun =  // another node has found them
      backup::restore_term(*shared) || (!node::was_restored(*shared) && !backup::began_with_restore(*shared));
  if (!late_->or_empty || (!has_begun && !may_restore_later(site_, *late_))) return late_.reset();
  if (!has_begun && (site_.node.status().database_count > 0 || !has_late_backups(site_, *late_))) return;
  first_.emplace(site_, *late_).begin();
  late_.reset();
  restoring_ = true;
}

// Another node may have `backup_restore`, or this one had it and has not finished. Clients wait for that restore too.
void Backups::watch_door() {
  if (site_.stopping) return;
  const base::Term term = backup::restore_term(site_.node);
  const bool restoring = term != base::Term();
  if (restoring_.exchange(restoring) != restoring) restoring ? site_.node.close_door() : site_.node.open_door();
  const node::NodeStatus status = site_.node.status();
  const bool healthy = status.state == "healthy";
  if (restoring && healthy && term < status.term) {
    site_.alarms.raise(
        Cause::kRestore,
        "the restore of this cluster is unfinished, and no node goes on with it; start one with backup_restore, or "
        "keep what is there with SELECT hql_counter_del('hiqlite:restoring')");
  } else {
    site_.alarms.clear(Cause::kRestore);
  }
  if (restoring || !healthy || (site_.config.nodes.size() > 1 && !backup::has_tables(status)))
    watch_door_at(base::now() + kDoorLook);
}

void Backups::watch_door_at(Micros time) {
  loop_.post_at(time, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->watch_door();
  });
}

void Backups::make_due_backups(const node::NodeStatus& status) {
  const int rank = backup_rank(status);
  const auto due = backups_ ? backups_->turn(base::posix_env().wall_clock(), rank) : std::nullopt;
  // With a server, what counts is whether a node before this one has made it there.
  const bool scheduled = due && (rank == 0 || site_.targets.back()->report().newest_taken < *due);
  Targets wanting;
  for (const auto& target : site_.targets) {
    if (scheduled && target->expects_backup()) target->skip_backup();
    if (scheduled ? !target->expects_backup() : target->wants_backup()) wanting.push_back(target.get());
  }
  if (!wanting.empty() && backup::is_worth_a_backup(site_.node))
    make_backup(std::move(wanting), scheduled ? Occasion::kOrdered : Occasion::kNeeded,
                [](const Text&) {});  // errors are alarms
}

// Without a server, the leader verifies its folder. If only some nodes have the schedule, that is a duty.
void Backups::verify_if_due(const node::NodeStatus& status) {
  if (!verifications_) return;
  const Micros now = base::posix_env().wall_clock();
  const bool by_leader = site_.targets.size() == 1 && site_.config.backup_continuous;
  const auto words = site_.node.peer_vitals();
  const bool all_verify = std::all_of(words.begin(), words.end(), [](const auto& word) {
    return word.second.empty() || backup::lists_duty(backup::kVerifyDuty, word.second);
  });
  const bool is_own_job = !all_verify ? backup::has_duty(backup::kVerifyDuty, status, words) == true
                          : by_leader ? status.role == "leader"
                                      : backup_rank(status) == 0;
  bool due = verifications_->turn(now, 0).has_value();
  if (!is_own_job) return site_.alarms.clear(Cause::kVerify);
  if (site_.alarms.has(Cause::kVerify)) {
    const Micros newest = site_.targets.back()->report().newest_taken;
    const base::MutexLock lock(mutex_);
    due = due || newest > verify_failed_at_ || now >= verify_failed_at_ + kVerifyRetry;
  }
  if (!due || !backup::is_worth_a_backup(site_.node) || verifying_.exchange(true)) return;
  restore_lane_.post([this] {
    if (const Text verified = verify("latest"); !verified) {
      site_.alarms.report(Cause::kVerify, verified.error());
      const base::MutexLock lock(mutex_);
      verify_failed_at_ = base::posix_env().wall_clock();
    }
    verifying_ = false;
  });
}

}  // namespace server
