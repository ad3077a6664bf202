// See backups.h.
#include "ext/backups.h"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <utility>

#include "backup/cluster_data.h"
#include "backup/listing.h"
#include "backup/retention.h"
#include "backup/settings.h"
#include "base/json.h"
#include "base/posix_env.h"
#include "base/utc_time.h"
#include "exec/damage.h"
#include "ext/backup_restores.h"
#include "ext/backup_verify.h"

namespace ext {
namespace {

using backup::Cause;
using base::Bytes;
using base::Code;
using base::Json;
using base::Micros;
using base::Result;
using base::Status;

constexpr Micros kTick = base::kSecond;
constexpr Micros kRestoreTick = 100 * base::kMillisecond;
constexpr Micros kVerifyRetry = 600 * base::kSecond;

bool leads_or_might(const node::NodeStatus& status) { return !status.leader_id || status.leader_id == status.node_id; }

// Which targets have a backup, while they store it.
struct Tally {
  base::Mutex mutex;
  std::size_t left GUARDED_BY(mutex) = 0;
  std::string stored_in GUARDED_BY(mutex);
  Status everywhere GUARDED_BY(mutex);  // else the first error
};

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

// --- calls ---------------------------------------------------------------------------------------------------------------------

void Backups::serve(Call call, const Answered& done) {
  const auto answer = [this, done](const Text& text) {
    loop_.post([done, text] { done(text ? Result<Bytes>(base::copy_of(base::view_of(*text))) : text.error()); });
  };
  if (call.op == Op::kBackup) {
    const auto targets = site_.targets_named(call.text);
    return targets ? make_backup(*targets, answer) : done(targets.error());
  }
  backup::LazyLane& lane = call.op == Op::kRestore || call.op == Op::kVerifyBackup ? restore_lane_ : list_lane_;
  if (!lane.post([this, call = std::move(call), answer] { answer(run(call)); })) done(backup::interrupted_by_stop());
}

Backups::Text Backups::run(const Call& call) {
  if (site_.stopping) return backup::interrupted_by_stop();
  switch (call.op) {
    case Op::kRestore:
      return restore_as_database(site_, call.text);
    case Op::kVerifyBackup:
      return verify(call.text);
    case Op::kDeleteBackup:
      HQL_TRY(remove(call.text));
      return std::string();
    default:
      return list(call);
  }
}

Backups::Text Backups::past(const std::string& name, const std::string& at) { return restore_past(site_, name, at); }

Backups::Text Backups::list(const Call& call) {
  HQL_ASSIGN(targets, site_.targets_named(call.text));
  Json rows = Json::array();
  for (backup::Target* const target : targets) {
    backup::Catalog catalog(target->store(), site_.keys, backup::Marks::kBelieved);
    HQL_TRY((call.op == Op::kBackups ? backup::list_backups : backup::list_ranges)(catalog, target->name(), rows));
  }
  return base::dump_json(rows);
}

Backups::Text Backups::verify(const std::string& what) {
  if (what != "latest" && !what.ends_with(":latest")) return verify_backup(site_, what);
  HQL_ASSIGN(target, site_.target_named(what == "latest" ? "" : what.substr(0, what.rfind(':'))));
  Text verified = verify_latest(site_, *target);
  if (!verified || target != site_.targets.back().get()) return verified;
  site_.alarms.clear(Cause::kVerify);
  const base::MutexLock lock(mutex_);
  verified_at_ = base::posix_env().wall_clock();
  return verified;
}

Status Backups::remove(const std::string& what) {
  const std::string prefix = "cluster:";
  const auto cluster = backup::parse_cluster(what.starts_with(prefix) ? what.substr(prefix.size()) : "");
  bool found = false;
  for (const auto& target : site_.targets) {
    if (cluster) {
      backup::Catalog catalog(target->store(), site_.keys, backup::Marks::kBelieved);
      HQL_ASSIGN(had, backup::remove_cluster(catalog, *cluster));
      if (!had) continue;
    } else {
      HQL_ASSIGN(objects, target->store().list(backup::manifest_key(what)));
      if (objects.empty()) continue;
      HQL_TRY(backup::remove_backup(target->store(), what));
    }
    found = true;
    target->refresh();
  }
  if (found) return {};
  return base::make_error(Code::kNotFound, "there is no backup \"" + what + "\"; hql_backups lists them");
}

void Backups::log_read(const std::function<void(Result<base::Index>)>& done) {
  if (!site_.node.config().backup_continuous) return done(base::Index(UINT64_MAX));
  if (!list_lane_.post([this, done] { loop_.post([done, last = last_stored()] { done(last); }); }))
    done(backup::interrupted_by_stop());
}

// Any member may lead next, and goes on where each store ends. A store that the log no longer continues needs a new backup anyway.
Result<base::Index> Backups::last_stored() {
  const base::Index floor = site_.node.raft_status().floor.index;
  base::Index least(UINT64_MAX);
  for (const auto& target : site_.targets) {
    HQL_ASSIGN(inventory, backup::Catalog(target->store(), site_.keys).list());
    least = std::min(least, resume_after(inventory.of(site_.node.status().cluster_id), floor).value_or(least));
    if (const base::Index shipped = target->report().shipped)
      least = std::min(least, shipped);  // it may have begun with an empty store
  }
  return least;
}

// --- full backups --------------------------------------------------------------------------------------------------------------

void Backups::make_backup(Targets targets, const Made& done) {
  if (site_.stopping) return done(backup::interrupted_by_stop());
  for (backup::Target* const target : targets) target->expect_backup();
  const auto make = [this, targets = std::move(targets), done] {
    backup::Source source(site_.node, site_.stopping);
    const backup::MakerParams params{site_.room("backup-work"), site_.keys, exec::check_file,
                                     [this](const std::string& what) { site_.making.say(what); }};
    auto packed = site_.stopping ? backup::interrupted_by_stop() : backup::make_backup(site_.env, source, params);
    if (packed) hand_out(targets, std::make_shared<const backup::PackedBackup>(std::move(*packed)), done);
    site_.making.say("");
    if (packed) return;
    for (backup::Target* const target : targets) target->backup_failed(packed.error());
    done(packed.error());
  };
  if (!maker_lane_.post(make)) done(backup::interrupted_by_stop());
}

// The targets share `backup`. Its files go when the last of them has stored it.
void Backups::hand_out(const Targets& targets, const std::shared_ptr<const backup::PackedBackup>& backup,
                       const Made& done) {
  const auto tally = std::make_shared<Tally>();
  const auto conclude = [this, done, id = backup->manifest.id, bytes = backup->manifest.bytes,
                         is_all = targets.size() == site_.targets.size()](const std::string& stored_in,
                                                                          const Status& everywhere) {
    if (stored_in.empty()) return done(everywhere.error());
    site_.node.note("backup", "made " + id + ", " + std::to_string(bytes) + " bytes");
    {
      const base::MutexLock lock(mutex_);
      last_ = std::max(last_, id);
      if (everywhere && is_all) last_at_ = base::posix_env().wall_clock();
    }
    if (everywhere) return done(id);
    base::Error missing = everywhere.error();
    missing.message += "; backup " + id + " is complete, but only in " + stored_in;
    done(missing);
  };
  {
    const base::MutexLock lock(tally->mutex);
    tally->left = targets.size();
  }
  for (backup::Target* const target : targets)
    target->upload(backup, [tally, target, conclude](const Status& stored) {
      const base::MutexLock lock(tally->mutex);
      if (stored) tally->stored_in = target->store().name();
      if (!stored && tally->everywhere) tally->everywhere = stored;
      if (--tally->left == 0) conclude(tally->stored_in, tally->everywhere);
    });
}

// --- by the clock --------------------------------------------------------------------------------------------------------------

void Backups::tick() {
  if (site_.stopping) return;
  if (first_) begin_cluster();
  if (!first_) {
    const node::NodeStatus status = site_.node.status();
    make_due_backups(status);
    verify_if_due(status);
  }
  clock_lane_.post_at(base::posix_env().now() + (first_ ? kRestoreTick : kTick), [this] { tick(); });
}

void Backups::begin_cluster() {
  const auto done = first_->go_on();
  if (!done) site_.alarms.report(Cause::kRestore, done.error());
  if (!done || !*done) return;
  first_.reset();
  site_.restoring.say("");
  site_.alarms.clear(Cause::kRestore);
  restoring_ = false;
  start_targets();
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
  if (restoring || !healthy || (site_.node.config().nodes.size() > 1 && !backup::has_tables(status)))
    loop_.post_at(base::posix_env().now() + kDoorLook, [this] { watch_door(); });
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
    make_backup(std::move(wanting), [](const Text&) {});  // errors are alarms
}

// Without a server, only the leader's folder is sure to have the log.
void Backups::verify_if_due(const node::NodeStatus& status) {
  if (!verifications_) return;
  const Micros now = base::posix_env().wall_clock();
  const bool by_leader = site_.targets.size() == 1 && site_.node.config().backup_continuous;
  const bool is_own_job = by_leader ? status.role == "leader" : backup_rank(status) == 0;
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

// --- for people ----------------------------------------------------------------------------------------------------------------

http::BackupHealth Backups::health() const {
  http::BackupHealth health;
  health.restoring = restoring_;
  health.failing = !site_.alarms.text().empty();
  for (const auto& target : site_.targets) {
    if (!target->started()) continue;
    const backup::TargetReport report = target->report();
    health.failing = health.failing || !report.error.empty();
    health.targets.push_back({target->name(), report.restorable ? report.restorable->time : 0, report.lag});
    if (report.shipped)
      health.log_lag = std::max(health.log_lag.value_or(0), base::posix_env().now() - report.shipped_at);
  }
  const base::MutexLock lock(mutex_);
  health.last_at = last_at_;
  health.verified_at = verified_at_;
  return health;
}

std::string Backups::status() const {
  const auto text_or_null = [](const std::string& text) { return text.empty() ? Json(nullptr) : Json(text); };
  std::string running = site_.restoring.text();
  if (running.empty()) running = site_.making.text();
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
  json["verified_time"] = text_or_null(verified_at_ != 0 ? base::time_text(verified_at_) : "");
  json["log_index"] = shipped ? Json(shipped.value) : Json(nullptr);
  json["log_lag_ms"] = shipped ? Json((base::posix_env().now() - shipped_at) / base::kMillisecond) : Json(nullptr);
  json["targets"] = std::move(targets);
  return base::dump_json(json);
}

}  // namespace ext
