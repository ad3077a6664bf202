// Measures the lag, and looks for what keeps writes from succeeding.
#include "node/health.h"

#include <algorithm>
#include <utility>

namespace node {
namespace {

using base::Code;
using base::Index;
using base::Micros;

constexpr Micros kMeasureEvery = base::kSecond;
constexpr Micros kLimitMin = 5 * base::kSecond;

std::string in_seconds(Micros time) { return std::to_string(time / base::kSecond) + " s"; }

}  // namespace

// Longer than an election, so that one alone makes no node lag.
Micros Health::limit() const {
  return std::max(kLimitMin, 3 * Micros{site_.config.election_timeout_ms} * base::kMillisecond);
}

void Health::tick() {
  if (!driver_.has_core()) return;
  // After a forced bootstrap the log may end before the answer of a former leader.
  if (measuring_ && measuring_->committed && measuring_->term != driver_.core().term()) measuring_.reset();
  watch_commits();
  watch_databases();
}

void Health::settle() {
  if (!measuring_ && site_.now() >= measure_at_) measure();
  if (!measuring_ || !measuring_->committed || databases_.applying().applied() < *measuring_->committed) return;
  fresh_at_ = measuring_->began;
  took_ = site_.now() - measuring_->began;
  measure_at_ = measuring_->began + kMeasureEvery;
  measuring_.reset();
}

// A leader needs no answer: one that is cut off steps down.
void Health::measure() {
  if (!driver_.has_core() || site_.life.over() || site_.life.stopping()) return;
  const bool leads = static_cast<bool>(databases_.active_term());
  const base::Member leader = driver_.core().leader();
  if (!leads && (!leader || leader == site_.self)) return;
  measuring_ = Measurement{site_.now(), driver_.core().term(), std::nullopt};
  if (leads) return answered(databases_.committed());
  site_.post([this] {  // not from inside the driver's turn
    reads_.index([this](const base::Result<Index>& committed) {
      if (committed) return answered(*committed);
      measuring_.reset();
      measure_at_ = site_.now() + site_.config.heartbeat_ms * base::kMillisecond / 2;
    });
  });
}

void Health::answered(Index committed) {
  measuring_->committed = committed;
  if (!fresh_at_) site_.events.history_ends(committed);
  settle();
}

bool Health::lags() const { return !fresh_at_ || site_.now() - *fresh_at_ > limit(); }

std::string Health::why_lags() const {
  std::string why = fresh_at_ ? "the data of this node may be " + in_seconds(site_.now() - *fresh_at_) + " old"
                              : "this node has not caught up since its start";
  if (!measuring_ || !measuring_->committed) return why + "; it is asking the leader what is committed";
  return why + "; it has applied entry " + std::to_string(databases_.applied().value) + " of at least " +
         std::to_string(measuring_->committed->value) +
         ". If that does not grow, `apply_blocked_by` in hql_databases says what it waits for";
}

std::optional<Micros> Health::lag() const {
  if (!fresh_at_) return std::nullopt;
  if (!measuring_) return took_;
  return std::max(took_, site_.now() - measuring_->began);
}

// Heartbeats can be answered while no entry is: the disks of the majority are full, or hang.
void Health::watch_commits() {
  const raft::Status raft = driver_.core().status();
  if (raft.commit != commit_ || raft.last.index <= raft.commit || !raft.leader || committed_at_ == 0)
    committed_at_ = site_.now();
  commit_ = raft.commit;
  if (!contradicted_at_ && raft.contradicted) contradicted_at_ = commit_;
  commits_stall_ = site_.now() - committed_at_ > limit();
}

void Health::watch_databases() {
  stuck_database_.clear();
  const std::string told = std::exchange(lost_file_, {});
  for (const base::DatabaseId db : databases_.applying().at_work()) {
    const SharedImage image = databases_.applying().image(db);
    const Ledger::Database* const database = databases_.ledger().find(db);
    if (!image || database == nullptr) continue;
    const pages::ImageStatus status = image->status();
    if (status.state == pages::ImageState::kInstalling)
      lost_file_ = "database " + database->name + ": " + status.apply_blocked_by;
    const Micros since = status.doomed_since;
    if (since != 0 && site_.now() - since > limit()) stuck_database_ = database->name;
  }
  if (!lost_file_.empty() && lost_file_ != told) site_.events.error(lost_file_);
}

std::optional<base::Error> Health::fault() const {
  if (commits_stall_)
    return base::make_error(Code::kNoQuorum, "no majority has stored entry " + std::to_string(commit_.next().value) +
                                                 " for " + in_seconds(site_.now() - committed_at_) +
                                                 "; look at the state and the disk of each other node");
  for (const ImageRow& row : std::as_const(databases_).applying().stopped_images())
    if (databases_.ledger().find(row.id) != nullptr)
      return base::make_error(Code::kDiverged, "database " + row.name + " has stopped on this node (" +
                                                   pages::to_string(row.state) + "); hql_events says why");
  if (contradicted_at_ == commit_)
    return base::make_error(
        Code::kDiverged, "the log of this node contradicts the cluster's, so it gets no commits; hql_events says why");
  const auto& diverged = databases_.ledger().diverged();
  if (!diverged.empty() && driver_.has_core() && !driver_.core().is_leader()) return diverged.begin()->second;
  if (!lost_file_.empty()) return base::make_error(Code::kIo, lost_file_);
  if (const auto blocked = statements_.blocked())
    return base::make_error(Code::kTimeout, "a statement that cannot be interrupted has the write lock of database " +
                                                blocked->database + "; restart the node");
  if (!stuck_database_.empty())
    return base::make_error(Code::kTimeout, "a transaction that cannot commit has the write lock of database " +
                                                stuck_database_ + "; roll it back, or end its process");
  return std::nullopt;
}

}  // namespace node
