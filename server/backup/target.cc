// See target.h.
#include "server/backup/target.h"

#include <poll.h>

#include <algorithm>

#include "base/file_names.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/utc_time.h"
#include "server/backup/answer.h"
#include "server/backup/cluster_data.h"
#include "server/backup/duty.h"
#include "server/backup/full/upload.h"
#include "server/backup/log/own_history.h"
#include "server/backup/moment.h"
#include "server/backup/store/retention.h"
#include "server/backup/store/succession.h"

namespace backup {
namespace {

using base::Code;
using base::kSecond;
using base::Micros;
using base::now;
using base::Result;
using base::Status;

// Between two surveys, for each page of the listing: every request to S3 costs money.
constexpr Micros kSurveyAlarmed = 2 * kSecond;
constexpr Micros kSurveyBusy = 10 * kSecond;
constexpr Micros kSurveyIdle = 30 * kSecond;
constexpr std::size_t kPageObjects = 1000;
constexpr Micros kSurveyPauseMax = 60 * kSecond;  // another cluster expects an answer (succession.h)
constexpr Micros kRetryMin = 2 * kSecond;         // after a failed backup; it doubles
constexpr Micros kRetryMax = 600 * kSecond;
constexpr Micros kBackupAgeMax = 8 * kDay;  // a restore applies the log of so many days at most
constexpr int kTailPauseMs = 100;
constexpr Micros kChosenFor = 3 * kSecond;  // by then the vitals of the others show a change of the cluster's settings
constexpr char kStoreMarker[] = "hiqlite-store-id";

Micros wall_clock() { return base::posix_env().wall_clock(); }
bool has_gap(const Survey& survey) { return survey.restorable && survey.restorable->index < survey.last_known; }

// 0: there is no backup.
std::uint64_t other_cluster_of_newest_backup(const Inventory& inventory, std::uint64_t own) {
  std::pair<Micros, std::uint64_t> newest;
  for (const auto& [cluster, history] : inventory.clusters)
    if (cluster != own && !history.backups.empty()) newest = std::max(newest, {history.backups.back().taken, cluster});
  return newest.second;
}

}  // namespace

Target::Target(node::Node& node, TargetParams params)
    : node_(node),
      params_(std::move(params)),
      catalog_(*params_.quick, params_.keys, Marks::kBelieved),
      alarms_(node, params_.quick->name()),
      source_(node, params_.stopped),
      shipper_(source_, catalog_, coverage_, params_.folder),
      compactor_(params_.env, catalog_, params_.folder),
      tidied_at_(now()),
      ship_lane_("hql-ship", params_.on_failure),
      survey_lane_("hql-survey", params_.on_failure),
      upload_lane_("hql-upload", params_.on_failure) {
  created_at_ = wall_clock();
}

void Target::start() {
  if (started_.exchange(true)) return;
  survey_lane_.post([this] { survey_round(); });
  if (params_.config.backup_continuous) ship_lane_.post([this] { ship_round(); });
}

void Target::stop() {
  if (has_ended_.exchange(true)) return;  // its successor may use the work folder
  ship_lane_.stop();
  upload_lane_.stop();
  survey_lane_.stop();
  remove_leftovers(base::posix_env(), params_.folder);
}

// --- who writes ----------------------------------------------------------------------------------------------------------------

bool Target::is_writer(const node::NodeStatus& status) const {
  return !params_.held && (status.role == "leader" || writes_as_follower_);
}

// Of two nodes that create the marker at once, one wins, and the next round shows that to both. Empty: the store fails, which its survey reports.
std::string Target::find_duty(const node::NodeStatus& status) {
  constexpr std::size_t kMarkerSize = 16;
  if (!params_.duty.empty() || status.members.size() <= 1) return params_.duty;
  Store& store = catalog_.store();
  const auto marker = store.read(kStoreMarker, 0, kMarkerSize);
  if (marker && base::is_hex16(base::text_of(*marker))) return "folder " + std::string(base::text_of(*marker));
  if (!marker && marker.error().code != Code::kNotFound) return "";
  if (const auto folder = WorkFolder::inside(params_.folder))
    static_cast<void>(put_text(store, kStoreMarker, base::hex16(base::posix_env().random()) + "\n", (*folder)->path()));
  return "";
}

void Target::choose_writer(const node::NodeStatus& status) {
  const std::string duty = find_duty(status);
  const auto is_chosen = duty.empty() ? std::optional(false) : has_duty(duty, status, node_.peer_vitals());
  if (is_chosen == false || status.role == "leader") chosen_at_ = 0;  // a deposed leader waits like any follower
  if (is_chosen == true && status.role != "leader" && chosen_at_ == 0) chosen_at_ = now();
  const bool writes = chosen_at_ != 0 && now() >= chosen_at_ + kChosenFor;
  if (!writes_as_follower_.exchange(writes) && writes) survey_wanted_ = true;
  const base::MutexLock lock(mutex_);
  report_.duty = duty;
}

// A copy of a folder has its marker too, so the other writer may write to another place.
void Target::watch_other_writer(const Survey& survey, const node::NodeStatus& status) {
  const bool needs_nothing = !params_.config.backup_continuous || is_writer(status) || !is_worth_a_backup(node_);
  const base::MutexLock lock(mutex_);
  if (needs_nothing || awaited_since_ == 0 || (survey.restorable && survey.restorable->index >= awaited_)) {
    awaited_ = status.commit_index;
    awaited_since_ = survey.began;
  }
  report_.is_behind = survey.began - awaited_since_ > kBehindAfter;
}

// --- the log -------------------------------------------------------------------------------------------------------------------

void Target::ship_round() {
  if (params_.stopping) return;
  const Micros began = now();
  const node::NodeStatus status = node_.status();
  shipper_.sample_clock(status);
  choose_writer(status);
  if (is_writer(status) || (shipper_.position() && !status.leader_id)) {
    const auto shipped = ship();
    if (!shipped && !alarms_.has(Cause::kShipping)) survey_wanted_ = true;
    alarms_.report(Cause::kShipping, shipped ? base::ok() : shipped.error());
  } else if (status.leader_id) {  // the log is that node's job now
    shipper_.forget();
    alarms_.clear(Cause::kShipping);
    const base::MutexLock lock(mutex_);
    report_.shipped = {};
    report_.shipped_at = 0;
  }
  judge();
  ship_lane_.post_at(began + kSecond, [this] { ship_round(); });
}

Result<bool> Target::ship() {
  const Micros began = now();
  auto shipped = shipper_.ship();
  const base::MutexLock lock(mutex_);
  report_.shipped = shipper_.position().value_or(base::Index());
  if (shipped || report_.shipped_at == 0) report_.shipped_at = began;
  return shipped;
}

bool Target::has_base() {
  const base::MutexLock lock(mutex_);
  if (const std::optional<Survey> survey = coverage_.current()) has_base_ = survey->restorable && !has_gap(*survey);
  return has_base_ || is_ahead_;
}

std::future<void> Target::survey_again() {
  const auto done = std::make_shared<std::promise<void>>();  // shared with the task
  std::future<void> surveyed = done->get_future();
  const auto attempt = [this, done] {
    if (!params_.stopping) refresh();
    done->set_value();
  };
  if (!coverage_.current() || !survey_lane_.post(attempt)) done->set_value();
  return surveyed;
}

// The log comes first, so that it continues a backup that begins afterwards.
std::future<void> Target::catch_up() {
  const auto done = std::make_shared<std::promise<void>>();  // shared with the task
  std::future<void> attempted = done->get_future();
  const auto attempt = [this, done] {
    const auto shipped = ship();
    is_ahead_ =
        !shipped && shipped.error().code == Code::kStopped && !params_.stopping && node_.status().role != "leader";
    alarms_.report(Cause::kShipping, shipped ? base::ok() : shipped.error());
    if (shipped && !has_base()) refresh();
    done->set_value();
  };
  start();
  if (!ship_lane_.post(attempt)) done->set_value();
  return attempted;
}

std::future<void> Target::store_tail(bool leads) {
  const auto done = std::make_shared<std::promise<void>>();
  std::future<void> stored = done->get_future();
  const auto store = [this, leads, done] {
    std::string why = "the store did not answer";
    bool left = (leads && !params_.held && node_.status().cluster_id != 0) || shipper_.position();
    while (left && !params_.stopped) {
      const auto shipped = ship();
      if (shipped) {
        left = *shipped;
      } else if (shipped.error().code == Code::kStopped) {
        left = params_.stopped;  // else the store has more than this node
      } else {
        why = shipped.error().message;
        ::poll(nullptr, 0, kTailPauseMs);
      }
    }
    if (left)
      base::log_warn("backup: the shutdown could not wait until " + params_.quick->name() +
                     " has the end of the log: " + why +
                     "; the next leader stores it, so keep the data directory until then");
    done->set_value();
  };
  if (!started_ || !params_.config.backup_continuous || !ship_lane_.post(store)) done->set_value();
  return stored;
}

// --- surveys -------------------------------------------------------------------------------------------------------------------

void Target::survey_round() {
  if (params_.stopping) return;
  const node::NodeStatus status = node_.status();
  const bool urgent = alarms_.has(Cause::kSurvey) || alarms_.has(Cause::kGap);
  const Micros pause = urgent ? kSurveyAlarmed : status.commit_index != surveyed_commit_ ? kSurveyBusy : kSurveyIdle;
  const Micros pages = 1 + static_cast<Micros>(object_count_ / kPageObjects);
  if (status.cluster_id != 0 &&
      (survey_wanted_.exchange(false) || now() >= surveyed_at_ + std::min(pause * pages, kSurveyPauseMax))) {
    const auto inventory = survey();
    surveyed_at_ = now();
    surveyed_commit_ = status.commit_index;
    if (inventory) {
      object_count_ = inventory->object_count;
      compact(*inventory, status);
    }
    const bool ships = is_writer(status) && params_.config.backup_continuous;
    const bool tidies = alarms_.has(Cause::kRetention) || (ships && now() >= tidied_at_ + kHour);
    if (inventory && tidies && !tidying_.exchange(true)) {
      tidied_at_ = now();
      upload_lane_.post([this] { tidy(); });
    }
  }
  judge();
  // The first survey comes soon, so that all targets get the same first backup.
  survey_lane_.post_at(now() + (surveyed_at_ == 0 ? kSecond / 5 : kSecond), [this] { survey_round(); });
}

void Target::refresh() { static_cast<void>(survey()); }  // its error is an alarm

Result<Inventory> Target::survey() {
  const node::NodeStatus status = node_.status();
  const Micros began = now();
  static_cast<void>(catalog_.store_marks(params_.folder));  // else this node remembers them, and tries again
  alarms_.report(Cause::kVolume, catalog_.store().check_mounted());
  Inventory listed;
  const Status surveyed = catalog_.with_inventory([&](const Inventory& inventory) -> Status {
    if (is_writer(status)) {
      Source source(node_, params_.stopped);
      Status own = check_own_history(source, catalog_, inventory.of(status.cluster_id));
      if (!own && own.error().code != Code::kStopped) return own;
    }
    HQL_ASSIGN(found, survey_of(catalog_, inventory, status.cluster_id));
    found.began = began;
    coverage_.surveyed(found);
    watch_other_writer(found, status);
    listed = inventory;
    return watch_other_clusters(inventory, status);
  });
  if (surveyed && alarms_.has(Cause::kSurvey)) {  // the outage is over
    const base::MutexLock lock(mutex_);
    retry_at_ = 0;
  }
  if (!surveyed) coverage_.survey_failed(began);
  alarms_.report(Cause::kSurvey, surveyed);
  judge();
  if (!surveyed) return surveyed.error();
  return listed;
}

// The operator may have forgotten `backup_restore`. Only a healthy node knows whether another node had that setting.
void Target::warn_if_unrestored(const node::NodeStatus& status) {
  const auto shared = node_.shared();
  if (predecessor_ == 0 || status.state != "healthy" || status.data_source || restore_term(*shared)) return;
  // Without data, `latest_or_empty` may still restore a volume that came late.
  const bool has_setting = node::was_restored(*shared) || !params_.config.backup_restore.empty();
  if (knows_origin_ || (has_setting && !is_worth_a_backup(node_))) return;
  // The volume may bring newer backups than those beneath its mount point.
  const bool lacked_volume = shared->counters().get(kRestoredUnmounted).has_value();
  if (lacked_volume && !catalog_.store().check_mounted()) return;
  if (std::exchange(knows_origin_, true) || (began_with_restore(*shared) && !lacked_volume) || status.was_forced)
    return;
  const std::string text = catalog_.store().name() +
                           " has backups of another cluster, and this cluster has begun without them. Its own backups "
                           "can become the \"latest\". For the earlier data, start with empty data directories and "
                           "backup_restore = \"cluster:" +
                           base::hex16(predecessor_) + "\"";
  base::log_warn("backup: " + text);
  node_.note("backup", text);
}

Status Target::watch_other_clusters(const Inventory& inventory, const node::NodeStatus& status) {
  const std::uint64_t own = status.cluster_id;
  // A backup may come before the first survey.
  const bool is_first = !has_watched_.exchange(true);
  const auto& backups = inventory.of(own).backups;
  if (backups.empty() || (is_first && backups.front().taken >= created_at_))
    predecessor_ = other_cluster_of_newest_backup(inventory, own);
  if (inventory.clusters.size() == inventory.clusters.count(own) || !is_writer(status) || !is_worth_a_backup(node_)) {
    alarms_.clear(Cause::kGuest);
    return {};
  }
  HQL_ASSIGN(lifetimes, lifetimes_of(catalog_, inventory));
  const Micros wall = wall_clock();
  Lifetime& mine = lifetimes.emplace(own, Lifetime{wall, 0}).first->second;
  const bool answers =
      !inventory.of(own).recorded ||
      std::any_of(lifetimes.begin(), lifetimes.end(), [&](const auto& each) { return each.second.alive > mine.alive; });
  mine.alive = std::max(mine.alive, wall);
  const node::Config& config = params_.config;
  // A node that only restores from the store may have no right to write.
  if (answers && (config.backup_continuous || !config.backup_cron.empty() || !inventory.of(own).backups.empty())) {
    HQL_ASSIGN(folder, WorkFolder::inside(params_.folder));
    HQL_TRY(put_text(catalog_.store(), lifetime_key(own), to_json(mine), folder->path()));
  }
  const Lifetimes candidates = with_backups(lifetimes, inventory);
  const std::uint64_t holder = candidates.count(own) == 0 ? own : succession_of(candidates).holder;
  if (holder == own) {
    alarms_.clear(Cause::kGuest);
    return {};
  }
  alarms_.raise(Cause::kGuest,
                catalog_.store().name() + " belongs to cluster " + base::hex16(holder) +
                    ", which still ran when this one began, so \"latest\" there does not mean this cluster, " +
                    base::hex16(own) +
                    "; give this one its own s3_prefix or backup_dir, or, if the other is permanently gone, run SELECT "
                    "hql_backup_delete('cluster:" +
                    base::hex16(holder) + "')");
  return {};
}

void Target::compact(const Inventory& inventory, const node::NodeStatus& status) {
  if (!is_writer(status) || !params_.config.backup_continuous) return alarms_.clear(Cause::kCompaction);
  const auto joined = compactor_.compact(status.cluster_id, inventory.of(status.cluster_id));
  // A piece that is gone or damaged is for the next survey to judge.
  const bool changed = !joined && (joined.error().code == Code::kNotFound || joined.error().code == Code::kCorrupt);
  if (joined && *joined) survey_wanted_ = true;  // more may be due
  alarms_.report(Cause::kCompaction, joined || changed ? base::ok() : joined.error());
}

// Raises and ends the alarms that follow from the coverage.
void Target::judge() {
  const base::MutexLock judging(judge_mutex_);
  static_cast<void>(has_base());  // remembers the answer for an outage
  const node::NodeStatus status = node_.status();
  warn_if_unrestored(status);
  const Micros wall = wall_clock();
  const std::optional<Survey> survey = coverage_.current();
  const bool complete =
      (survey && survey->restorable && survey->restorable->index >= status.commit_index) || !is_worth_a_backup(node_);
  bool paid = false;
  {
    const base::MutexLock lock(mutex_);
    if (survey && survey->restorable) complete_at_ = std::max(complete_at_, survey->restorable->time);
    if (complete || (complete_at_ == 0 && survey)) complete_at_ = wall;
    paid = survey && owed_since_ != 0 && survey->newest_taken > owed_since_;
    if (paid) owed_since_ = 0;
  }
  if (paid) alarms_.clear(Cause::kBackup);
  const bool judges = is_writer(status) && survey;
  if (is_writer(status) && !survey) return;
  const std::string place = params_.quick->name();
  if (judges && params_.config.backup_continuous && has_gap(*survey)) {
    alarms_.raise(Cause::kGap, place + " restores only up to entry " + std::to_string(survey->restorable->index.value) +
                                   ", of " + base::time_text(survey->restorable->time) +
                                   "; a new full backup follows by itself");
  } else {
    alarms_.clear(Cause::kGap);
  }
  if (judges && !survey->defect.empty())
    return alarms_.raise(Cause::kDefect, survey->defect + "; a new backup ends this");
  alarms_.clear(Cause::kDefect);
}

TargetReport Target::report() {
  const node::NodeStatus status = node_.status();
  const std::optional<Survey> survey = coverage_.current();
  std::string error = alarms_.text();
  const bool is_empty = !is_worth_a_backup(node_);
  const base::MutexLock lock(mutex_);
  TargetReport report = report_;
  report.error = std::move(error);
  if (survey) {
    report.restorable = survey->restorable;
    report.newest_taken = survey->newest_taken;
  }
  if (!is_writer(status) || complete_at_ == 0) return report;
  const bool complete = is_empty || (report.restorable && report.restorable->index >= status.commit_index);
  report.lag = complete ? 0 : std::max<Micros>(0, wall_clock() - complete_at_);
  report.is_behind = params_.config.backup_continuous && *report.lag > kBehindAfter;
  return report;
}

// --- full backups --------------------------------------------------------------------------------------------------------------

bool Target::wants_backup() {
  const node::Config& config = params_.config;
  const std::optional<Survey> survey = coverage_.current();
  if (!survey || (!config.backup_continuous && config.backup_cron.empty())) return false;
  const bool old = wall_clock() - survey->newest_taken > kBackupAgeMax && survey->newest_index < survey->last_known;
  const bool log_needs = config.backup_continuous && (!survey->restorable || has_gap(*survey) || old);
  const bool needed = (log_needs || !survey->defect.empty()) && is_writer(node_.status());
  const base::MutexLock lock(mutex_);
  return (needed || owed_since_ != 0) && expected_ == 0 && now() >= retry_at_;
}

void Target::expect_backup() {
  start();
  const base::MutexLock lock(mutex_);
  ++expected_;
  owed_since_ = 0;
}

bool Target::expects_backup() const {
  const base::MutexLock lock(mutex_);
  return expected_ > 0;
}

void Target::skip_backup() {
  missed_backup_ = true;
  const base::MutexLock lock(mutex_);
  owed_since_ = wall_clock();
}

void Target::found_damaged(const std::string& key, const std::string& why) {
  catalog_.mark_damaged(key, why);
  refresh();
}

void Target::upload(std::shared_ptr<const PackedBackup> backup, const std::function<void(const Status&)>& done) {
  auto store = [this, backup = std::move(backup), done]() mutable {
    // After this backup, no survey would report a gap in the stored log.
    if (!params_.stopping && params_.config.backup_continuous) refresh();
    const Status stored =
        backup::upload(*backup, *params_.patient, params_.keys, params_.folder, [this](const std::string& what) {
          say(what);
          return params_.stopping ? Status(interrupted_by_stop()) : base::ok();
        });
    const Status outcome = stored ? backup->completeness() : stored;
    missed_backup_ = !stored;
    backup.reset();
    if (stored && !params_.stopping) {
      tidy();
      refresh();
    }
    say("");
    end_backup(outcome);
    done(stored);
  };
  if (!upload_lane_.post(std::move(store))) done(interrupted_by_stop());
}

void Target::backup_failed(const base::Error& why) {
  missed_backup_ = true;
  end_backup(why);
}

bool Target::decline_repeat(const PackedBackup& backup) {
  const std::optional<Survey> survey = coverage_.current();
  if (backup.flaws.empty() || missed_backup_ || !survey || wall_clock() - survey->partial_taken > kDay) return false;
  for (const std::string& name : survey->partial_lacks)
    if (!backup.flaws.contains(name)) return false;
  if (survey->partial_lacks.empty()) return false;  // its defect is of another kind
  end_backup(backup.completeness());
  return true;
}

void Target::end_backup(const Status& outcome) {
  const std::optional<Survey> survey = coverage_.current();
  const bool helped = outcome && survey && survey->restorable && !has_gap(*survey) && survey->defect.empty();
  {
    const base::MutexLock lock(mutex_);
    --expected_;
    if (!outcome) owed_since_ = wall_clock();
    retry_pause_ = helped ? 0 : std::clamp(2 * retry_pause_, kRetryMin, kRetryMax);
    retry_at_ = now() + retry_pause_;
  }
  if (!outcome) survey_wanted_ = true;
  alarms_.report(Cause::kBackup, outcome);
}

void Target::tidy() {
  if (params_.stopping) return;
  const auto removed = remove_old(catalog_, node_.status().cluster_id, wall_clock() - params_.keep_days * kDay);
  alarms_.report(Cause::kRetention, removed ? params_.patient->abort_stale_uploads() : removed.error());
  tidying_ = false;
}

void Target::say(std::string what) {
  const base::MutexLock lock(mutex_);
  report_.running = std::move(what);
}

}  // namespace backup
