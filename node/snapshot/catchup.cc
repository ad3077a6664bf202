// Copies, installed.
#include "node/snapshot/catchup.h"

#include <algorithm>
#include <utility>

#include "base/planted_bug.h"

namespace node {
namespace {

using base::Index;
using base::Status;

constexpr base::Micros kPause = 2 * base::kSecond;           // after a failure
constexpr base::Micros kHandOverPause = 10 * base::kSecond;  // the next one may have such a database too
constexpr base::Micros kProgressLogEvery = 10 * base::kSecond;
constexpr base::Micros kSpoolsUnusedMax = 10 * base::kSecond;  // a leader orders a snapshot within a few heartbeats
constexpr int kBusyFailuresMax = 3;                            // a leader that is busy more often is reported

}  // namespace

std::optional<CopyStatus> Catchup::progress() const {
  if (!fetch_.running() && !copied_) return std::nullopt;
  CopyStatus progress = fetch_.progress();
  if (copied_) progress.databases_installed = installed_count_;
  return progress;
}

void Catchup::cancel() { fetch_.fail(base::make_error(base::Code::kStopped, "the snapshot transfer was cancelled")); }

void Catchup::peer_down(base::NodeId peer) {
  if (peer == fetch_.progress().from)
    fetch_.fail(base::make_error(base::Code::kTimeout, site_.node_name(peer) + " has disconnected"));
}

// Not an event: a long transfer would push all others out of hql_events.
void Catchup::log_progress() {
  const std::optional<CopyStatus> now = progress();
  if (now && site_.now() < log_progress_at_) return;
  if (now) base::log_info("copy: snapshot transfer: " + progress_text(*now));
  log_progress_at_ = site_.now() + kProgressLogEvery;
}

// Spools stay for the next attempt, also across a restart. They are removed when a leader is there and orders none.
// It counts ticks, so a pause of this process does not count.
void Catchup::expire_spools() {
  if (busy() || needed_) spools_unused_for_ = 0;
  if (!spools_unused_for_) return;
  const bool led = driver_.has_core() && driver_.core().leader() && peers_.reachable(driver_.core().leader());
  *spools_unused_for_ = led ? *spools_unused_for_ + site_.config.heartbeat_ms * base::kMillisecond : 0;
  if (*spools_unused_for_ <= kSpoolsUnusedMax || busy() || needed_) return;
  spools_unused_for_.reset();
  fetch_.keep_spools({});
}

void Catchup::tick() {
  if (const Status heard = link_.tick(progress().value_or(CopyStatus{})); !heard) fetch_.fail(heard.error());
  log_progress();
  expire_spools();
  databases_.applying().notice_stopped();
  if (log_waits_) return begin_log();
  if (busy() || !driver_.has_core() || site_.now() < not_before_) return;
  const base::Member leader = driver_.core().leader();
  if (!leader) return;
  if (leader == site_.self) needed_ = false;
  if (needed_) return begin_whole(leader.id);
  if (const auto db = first_stopped()) leader == site_.self ? repair_as_leader(*db) : begin_repair(leader.id, *db);
}

std::optional<base::DatabaseId> Catchup::first_stopped() {
  for (const base::DatabaseId db : databases_.applying().at_work())
    if (databases_.applying().stopped(db) && databases_.ledger().find(db) != nullptr) return db;
  return std::nullopt;
}

// Another voter can serve the database meanwhile. Without one, the learners are asked in turn.
void Catchup::repair_as_leader(base::DatabaseId db) {
  if (!meta_.get().others) return;
  raft::Configuration members = driver_.core().status().configuration;
  if (members.voters.size() == 1) {
    std::erase_if(members.learners, [this](const raft::MemberInfo& each) { return !peers_.reachable(each.member); });
    if (members.learners.empty()) return;
    return begin_repair(members.learners[static_cast<std::size_t>(failures_) % members.learners.size()].member.id, db);
  }
  if (site_.now() < no_hand_over_before_) return;
  no_hand_over_before_ = site_.now() + kHandOverPause;
  if (driver_.core().transfer({}))
    site_.events.add("copy", "transferring leadership: a database on this node needs repair");
  driver_.pump();
}

void Catchup::begin_whole(base::NodeId leader) {
  needed_ = false;
  whole_ = true;
  site_.events.add("copy",
                   "snapshot transfer from " + site_.node_name(leader) +
                       ": its log no longer has everything that this node lacks, or a replay would take longer");
  const auto fetched = [this](base::Result<Copied> copied) {
    if (!copied) return failed(copied.error());
    begin_install(std::move(*copied));
  };
  // A restart may have interrupted an installation. No catalogue names its new databases.
  if (meta_.get().copied > databases_.ledger().at().index) return fetch_.resume(leader, fetched);
  fetch_.begin(leader, std::nullopt, fetched);
}

void Catchup::begin_repair(base::NodeId source, base::DatabaseId db) {
  whole_ = false;
  site_.events.add("copy",
                   "repairing database " + databases_.ledger().find(db)->name + " from " + site_.node_name(source));
  // A follower can be ahead of its leader in applying. An older state would undo transactions that are no longer queued here.
  const Index needed = databases_.ledger().find(db)->last.index;
  fetch_.begin(source, db, [this, needed, name = site_.node_name(source)](base::Result<Copied> copied) {
    if (!copied) return failed(copied.error());
    if (copied->databases.empty())
      return failed(base::make_error(base::Code::kBusy, "the catalogue of " + name + " does not have the database"));
    for (const CopiedDatabase& each : copied->databases)
      if (each.state.at.index < needed)
        return failed(base::make_error(base::Code::kBusy,
                                       name + " has not applied entry " + std::to_string(needed.value) + " yet"));
    begin_install(std::move(*copied));
  });
}

void Catchup::failed(const base::Error& why) {
  log_waits_ = false;
  copied_.reset();
  link_.close();
  spools_unused_for_ = 0;
  if (site_.life.over()) return;
  const std::string text = "snapshot transfer failed, retrying: " + base::to_string(why);
  site_.events.add("copy", text);
  if ((++failures_ > kBusyFailuresMax || why.code != base::Code::kBusy) && !site_.life.stopping()) {
    site_.events.set_last_error(text);
    if (std::exchange(last_error_, text) != text) base::log_error("node: " + text);
  }
  not_before_ = site_.now() + kPause;
  if (whole_ && driver_.has_core()) {
    driver_.core().snapshot_failed();  // the leader says it again when it is still needed
    driver_.pump();
  }
}

void Catchup::succeeded() {
  copied_.reset();
  link_.close();
  failures_ = 0;
  site_.events.withdraw_error(std::exchange(last_error_, {}));
  spools_unused_for_ = 0;
  if (whole_ || !databases_.applying().any_stopped()) fetch_.keep_spools({});
}

void Catchup::begin_install(Copied copied) {
  Index ahead = meta_.get().copied;
  for (const CopiedDatabase& each : copied.databases) ahead = std::max(ahead, each.state.at.index);
  copied_ = std::move(copied);
  installed_count_ = 0;
  meta_.change([ahead](Meta& meta) { meta.copied = ahead; }, [this] { install_next(); });
}

void Catchup::install_next() {
  if (copied_->databases.empty()) {
    if (whole_) return begin_log();
    site_.events.add("copy", "the database is repaired" + pages_came());
    succeeded();
    return hub_.progressed();
  }
  if (copied_->databases.front().is_new) return seal(std::make_shared<pages::PageFile>());
  install_first();
}

// One slice in each task. The tasks share `file`.
void Catchup::seal(const std::shared_ptr<pages::PageFile>& file) {
  const CopiedDatabase& next = copied_->databases.front();
  site_.parts.maintenance->post([this, file, spool = next.spool, size = next.state.size, digest = next.state.digest] {
    site_.post([this, file, sealed = spool->seal(size, digest, *file)] {
      if (site_.life.over()) return;
      if (!sealed) return failed(sealed.error());
      if (!*sealed) return seal(file);
      copied_->databases.front().state.file = file;
      install_first();
    });
  });
}

void Catchup::install_first() {
  CopiedDatabase next = std::move(copied_->databases.front());
  copied_->databases.pop_front();
  if (next.spool) next.state.read = next.spool->reader();
  databases_.install(next.row, std::move(next.state), [this, spool = next.spool](const Status& status) {
    if (!status) return failed(status.error());
    // If this fails, keep_spools() tries again and reports it.
    if (spool) site_.parts.maintenance->post([spool] { static_cast<void>(spool->remove()); });
    ++installed_count_;
    install_next();
  });
}

// Publishing and persist jobs that are under way end first: then it is asked again, by the tick.
void Catchup::begin_log() {
  // Older files of a dropped database cannot take the transactions between the catalogue and the drop.
  const auto stops = [this](base::DatabaseId db) {
    return databases_.applying().distrust(db, base::make_error(base::Code::kDropped, "a snapshot has left it out"));
  };
  log_waits_ = !std::all_of(copied_->dropped.begin(), copied_->dropped.end(), stops);
  if (log_waits_) return;
  const base::LogId at = copied_->plan.catalogue.at;
  const raft::InstallPlan how = driver_.core().begin_install(at);
  log_waits_ = how == raft::InstallPlan::kWait;
  if (log_waits_) return;
  if (how == raft::InstallPlan::kUseless) return succeeded();  // the log has come that far by itself
  shared_file_.save(*copied_->shared, at.index, [this, how, at](const Status& saved) {
    if (!saved) return failed(saved.error());
    copied_->plan.catalogue.shared = at.index;
    const auto record = [this](Meta& meta) {
      meta.catalogue = copied_->plan.catalogue;
      meta.floor = copied_->plan.floor;
    };
    meta_.change(record, [this, how] { reset_log(how); });
  });
}

void Catchup::reset_log(raft::InstallPlan how) {
  const Catalogue& catalogue = copied_->plan.catalogue;
  const bool keeps = how == raft::InstallPlan::kKeepSuffix;
  if (PLANTED_BUG("copy_counts_unsynced")) site_.post([this] { installed(); });
  driver_.with_log([keeps, at = catalogue.at,
                    time = catalogue.time](wal::Log& log) { return keeps ? log.set_floor(at) : log.reset(at, time); },
                   [this](const Status& status) {
                     if (site_.life.over()) return;
                     if (!status) return hub_.log_failed(status.error());
                     if (!PLANTED_BUG("copy_counts_unsynced")) installed();
                   });
}

std::string Catchup::pages_came() {
  const std::uint64_t before = std::exchange(pages_told_, fetch_.progress().pages_moved);
  return "; " + std::to_string(pages_told_ - before) + " pages received";
}

void Catchup::installed() {
  const Copied copied = std::move(*copied_);
  succeeded();
  needed_ = false;
  const Catalogue& catalogue = copied.plan.catalogue;
  const raft::Configuration& configuration = *copied.plan.floor.configuration;
  members_.begin(catalogue.at.index, configuration);
  databases_.jump(catalogue, copied.shared);
  driver_.core().snapshot_installed(catalogue.at, catalogue.time, configuration);
  formation_.check_joined();
  statements_.jumped();
  locks_.jumped();
  inboxes_.jumped(copied.shared->topics().list());
  site_.events.add("copy", "snapshot installed up to entry " + std::to_string(catalogue.at.index.value) + pages_came());
  driver_.pump();
  hub_.progressed();
  hub_.role_changed();
}

}  // namespace node
