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

}  // namespace

std::optional<CopyFetch::Progress> Catchup::progress() const {
  return fetch_.running() || installing_ ? std::optional(fetch_.progress()) : std::nullopt;
}

void Catchup::tick() {
  fetch_.tick();
  databases_.applying().notice_stopped();
  if (log_waits_) return begin_log();
  if (fetch_.running() || installing_ || !driver_.has_core() || site_.now() < not_before_) return;
  const base::Member leader = driver_.core().leader();
  if (leader == site_.self) return hand_over();
  if (!leader) return;
  if (needed_) return begin_whole(leader.id);
  for (const base::DatabaseId db : databases_.applying().at_work())
    if (databases_.applying().stopped(db) && databases_.ledger().find(db) != nullptr)
      return begin_repair(leader.id, db);
}

// A leader cannot mend a database from itself.
void Catchup::hand_over() {
  const std::vector<base::DatabaseId>& ids = databases_.applying().at_work();
  const auto stopped = [this](base::DatabaseId db) {
    return databases_.applying().stopped(db) && databases_.ledger().find(db) != nullptr;
  };
  if (site_.now() < no_hand_over_before_ || !meta_.get().others || std::none_of(ids.begin(), ids.end(), stopped))
    return;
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
  fetch_.begin(leader, std::nullopt, [this](base::Result<Copied> copied) {
    if (!copied) return failed(copied.error());
    copied_ = std::move(*copied);
    install_next();
  });
}

void Catchup::begin_repair(base::NodeId leader, base::DatabaseId db) {
  whole_ = false;
  site_.events.add("copy",
                   "repairing database " + databases_.ledger().find(db)->name + " from " + site_.node_name(leader));
  // A follower can be ahead of its leader in applying. An older state would undo transactions that are no longer queued here.
  const Index needed = databases_.ledger().find(db)->last.index;
  fetch_.begin(leader, db, [this, needed](base::Result<Copied> copied) {
    if (!copied) return failed(copied.error());
    if (copied->databases.empty())
      return failed(base::make_error(base::Code::kBusy, "the leader's catalogue does not have the database"));
    for (const CopiedDatabase& each : copied->databases)
      if (each.state.at.index < needed)
        return failed(base::make_error(base::Code::kBusy,
                                       "the leader has not applied entry " + std::to_string(needed.value) + " yet"));
    copied_ = std::move(*copied);
    install_next();
  });
}

void Catchup::failed(const base::Error& why) {
  installing_ = log_waits_ = false;
  copied_.reset();
  if (site_.life.over()) return;
  site_.events.add("copy", "snapshot transfer failed, retrying: " + base::to_string(why));
  not_before_ = site_.now() + kPause;
  if (whole_ && driver_.has_core()) {
    driver_.core().snapshot_failed();  // the leader says it again when it is still needed
    driver_.pump();
  }
}

void Catchup::install_next() {
  if (!installing_) {
    installing_ = true;
    next_ = 0;
    Index ahead = meta_.get().copied;
    for (const CopiedDatabase& each : copied_->databases) ahead = std::max(ahead, each.state.at.index);
    return meta_.change([ahead](Meta& meta) { meta.copied = ahead; }, [this] { install_next(); });
  }
  if (next_ == copied_->databases.size()) {
    if (whole_) return begin_log();
    site_.events.add("copy", "the database is repaired" + pages_came());
    installing_ = false;
    copied_.reset();
    return hub_.progressed();
  }
  CopiedDatabase& next = copied_->databases[next_++];
  databases_.install(next.row, std::move(next.state), [this](const Status& status) {
    if (!status) return failed(status.error());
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
  if (how == raft::InstallPlan::kUseless) {  // the log has come that far by itself
    installing_ = false;
    copied_.reset();
    return;
  }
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
  copied_.reset();
  installing_ = needed_ = false;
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
