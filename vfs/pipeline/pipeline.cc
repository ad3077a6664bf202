// See pipeline.h.
#include "vfs/pipeline/pipeline.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <utility>

#include "base/planted_bug.h"
#include "pages/sums.h"
#include "vfs/pipeline/fence.h"

namespace vfs {
namespace {

using base::Code;
using base::Micros;
using State = Group::State;

// Nothing begins on more than this. It bounds the memory, and what an attached process is sent with each turn.
constexpr std::size_t kPendingBytesMax = std::size_t{256} << 10;
constexpr std::size_t kPendingFramesMax = 2048;
constexpr std::size_t kMembersMax = 1024;
// So often a group gets a new lease. Leaders that come and go faster are trouble that the application should see.
constexpr int kAttemptsMax = 8;
constexpr Micros kResendMax = 2 * base::kSecond;  // its process may be paused, or dead

constexpr const char* kPredecessorUnconfirmed =
    "no quorum confirmed the transaction before this one; nothing was written";

constexpr char kPredecessorFailed[] =
    "a transaction before this one has failed; nothing was written, run the transaction again";

// Nothing begins on it.
bool bars(const Group& group) { return group.alone && !PLANTED_BUG("begins_on_barrier"); }

}  // namespace

base::Error Pipeline::error(Code code, const std::string& text) const {
  return base::make_error(code, "database " + parts_.name + ": " + text);
}

// --- the tip ------------------------------------------------------------------------------------------------------------

std::uint64_t Pipeline::tip_digest(const Files& files) const {
  return groups_.empty() ? files.digest : groups_.back().header.digest_after;
}

pages::PageNo Pipeline::tip_size(const Files& files) const {
  return groups_.empty() ? files.page_count : groups_.back().header.size_after;
}

std::uint64_t Pipeline::hash_at_tip(pages::PageNo page, const Files& files, const HashOf& hash_of) const {
  for (auto group = groups_.rbegin(); group != groups_.rend(); ++group)
    if (const Layer::Page* const pending = group->layer->find(page)) return pending->hash;
  return page <= files.page_count ? hash_of(page) : 0;
}

base::Result<Tip> Pipeline::tip(const Files& files) const {
  Tip tip{grant_, parts_.gate->pipeline(), files.published, files.header, {}, tip_digest(files), tip_size(files)};
  for (const Group& group : groups_) {
    if (group.state == State::kCommitted && group.outcome.id.index <= files.published.index) continue;
    if (bars(group) || (tip.layers.empty() && group.header.digest_before != files.digest))
      return error(Code::kBusy, "another transaction commits");
    tip.layers.push_back(group.layer);
  }
  return tip;
}

std::size_t Pipeline::pending_frames() const {
  std::size_t frames = 0;
  for (const Group& group : groups_) frames += group.frames;
  return frames;
}

bool Pipeline::admits(const Files& files) const {
  if (files.wanted || lease_is_lost_ || lock_.next_mode() == PipelineMode::kOff) return false;
  if (groups_.front().header.digest_before != files.digest || parts_.gate->now() - groups_.front().since >= kStall)
    return false;
  std::size_t bytes = 0;
  for (const Group& group : groups_) {
    if (bars(group) || group.members.size() >= kMembersMax) return false;
    // Its lock may have ended. Only a transaction that would then fail anyway may begin on it.
    if (group.fence != 0 && group.fence != lock_.next_fence() && !PLANTED_BUG("begins_on_other_fence")) return false;
    bytes += group.bytes;
  }
  return bytes < kPendingBytesMax && pending_frames() < kPendingFramesMax;
}

// --- commits ------------------------------------------------------------------------------------------------------------

std::optional<pages::PageNo> Pipeline::damaged_page(const Change& change, const Files& files,
                                                    const HashOf& hash_of) const {
  if (change.tx.header.digest_before != tip_digest(files) || !tip(files)) return std::nullopt;
  for (const ChangedPage& page : change.changed)
    if (page.before != 0 && page.before != hash_at_tip(page.page, files, hash_of)) return page.page;
  return std::nullopt;
}

void Pipeline::join(Client who, Change change, const Files& files, const HashOf& hash_of, Group::Done done) {
  const auto reject = [&](const base::Error& why) {
    calls_.push_back([done, why] { done({{OutcomeKind::kNotApplied, {}, why}}); });
  };
  const bool had_lock = writer() == who;
  // The node adds the migration's hold as a command. No other writer may begin before the log has decided that.
  change.alone = change.alone || lock_.holder_migrates();
  lock_.release(who);
  pages::TxHeader& header = change.tx.header;
  if (!files.usable) return reject(files.usable.error());
  if (!had_lock || ((header.digest_before != tip_digest(files) || !tip(files)) && !PLANTED_BUG("joins_failed_base")))
    return reject(error(Code::kLeaseLost, kPredecessorFailed));

  std::uint64_t digest = tip_digest(files);
  for (pages::PageNo page = tip_size(files); page > header.size_after; --page)
    digest ^= hash_at_tip(page, files, hash_of);
  for (const ChangedPage& page : change.changed)
    if (page.page <= header.size_after) digest ^= hash_at_tip(page.page, files, hash_of) ^ page.after;

  header.db = parts_.db;
  header.page_size = parts_.page_size;
  header.parent = files.published;
  const bool has_commands = has_more_than_fence(header.joined) && !PLANTED_BUG("barrier_joins_group");
  change.alone = change.alone || change.of_executor || header.part_count > 0 || has_commands ||
                 header.size_after < tip_size(files);
  const Micros now = parts_.gate->now();
  const bool open = !groups_.empty() && groups_.back().state == State::kOpen;
  base::Status added;
  const bool has_same_fence =
      open && (header.joined == groups_.back().header.joined || PLANTED_BUG("barrier_joins_group"));
  // Members wait for the deadline of their group. So a commit that goes on trying shares no group with an ordinary commit.
  if (has_same_fence && !change.alone &&
      std::abs(change.deadline - groups_.back().deadline) <= parts_.gate->commit_timeout()) {
    added = groups_.back().add(std::move(change), digest, done);
  } else {
    if (open) groups_.back().state = State::kClosed;
    Group group(++numbered_, change, now);
    added = group.add(std::move(change), digest, done);
    if (added) groups_.push_back(std::move(group));
  }
  if (!added) return reject(error(Code::kProtocol, added.error().message + "; nothing was written"));
  wrote_ = true;
  gathering_.arrived(now);
}

void Pipeline::watch(std::uint64_t number, std::function<void(bool)> done) {
  for (Group& group : groups_) {
    if (group.number() != number) continue;
    ++commit_waits_;
    return group.watchers.push_back(std::move(done));
  }
  const bool committed = (number > failed_through_ || PLANTED_BUG("failure_is_forgotten")) && number <= numbered_;
  calls_.push_back([done = std::move(done), committed] { done(committed); });
}

// With pipeline=safe, the next writer either joins the group soon, or watches it. With pipeline=full it may take long. Waiting is worth
// that if the lease is called back, because the proposal then ends the turn of this node.
Micros Pipeline::proposal_due(const Group& group) const {
  const std::optional<PipelineMode> next = lock_.next_mode();
  if (next == PipelineMode::kSafe || (next == PipelineMode::kFull && parts_.gate->lease_is_called_back(parts_.db)))
    return group.since + base::Gathering::kTimeMax;
  return gathering_.due(group.since, !lock_.is_free() || lock_.has_waiters() || group.others_wait);
}

void Pipeline::propose_first(const Files& files) {
  Group& group = groups_.front();
  if (group.state > State::kClosed) return;
  if (!files.usable) return fail_from(0, files.usable.error());
  const Micros now = parts_.gate->now();
  if (lease_ != Lease::kInUse || lease_is_lost_) {
    if (now >= group.deadline)
      return fail_from(0, error(Code::kNoQuorum, "no leader gave the write lease in time; nothing was written"));
    advance_at(group.deadline);
    return lease_ == Lease::kInUse ? release_lease() : use_lease();
  }
  const bool is_next =
      files.published == group.header.parent && grant_.apply_through.index <= group.header.parent.index;
  if (!is_next && !PLANTED_BUG("proposed_on_old_parent"))
    return fail_from(0, error(Code::kLeaseLost,
                              "the write lease ended, and another transaction came first; "
                              "nothing was written, run the transaction again"));
  if (group.state == State::kOpen && group.watchers.empty()) {
    if (const Micros due = proposal_due(group); due > now) return advance_at(due);
  }
  // The thread that has published has its own caller to return to, and the proposal of a lone node waits for the disk.
  if (just_published_) return advance_at(now);
  group.state = State::kProposed;
  if (group.attempts++ == 0) group.since = now;
  Submission submission = group.submission(grant_);
  submission.sent = [this, enter = parts_.enter, number = group.number()] {
    enter([this, number] {
      if (!groups_.empty() && groups_.front().number() == number && groups_.front().state == State::kProposed)
        groups_.front().state = State::kSent;
    });
  };
  auto done = [this, enter = parts_.enter, number = group.number()](Outcome outcome) {
    enter([&] { decided(number, std::move(outcome)); });
  };
  calls_.push_back([gate = parts_.gate, submission = std::move(submission), done = std::move(done)]() mutable {
    gate->submit(std::move(submission), std::move(done));
  });
}

// A group may have a later deadline than the group behind it, whose members must hear in time that nothing was written.
void Pipeline::expire_successors() {
  for (std::size_t at = 1; at < groups_.size(); ++at) {
    const Micros deadline = groups_[at].deadline;
    if (deadline >= groups_[at - 1].deadline) continue;
    if (parts_.gate->now() >= deadline) return fail_from(at, error(Code::kNoQuorum, kPredecessorUnconfirmed));
    advance_at(deadline);
  }
}

void Pipeline::decided(std::uint64_t number, Outcome outcome) {
  if (groups_.empty() || groups_.front().number() != number) return;
  Group& group = groups_.front();
  group.outcome = std::move(outcome);
  if (group.outcome.kind == OutcomeKind::kCommitted) {
    group.state = State::kCommitted;
    return;
  }
  lease_is_lost_ = true;
  // Only the lease or the leader has changed. The parts of a chain went with the old lease, and the requests of the executor
  // come again by themselves (R7). Any other group is proposed again, and its applications notice nothing.
  if (group.outcome.kind == OutcomeKind::kAbsent && !group.of_executor && group.header.part_count == 0) {
    if (group.attempts < kAttemptsMax) {
      group.state = State::kClosed;
      return;
    }
    group.outcome.kind = OutcomeKind::kNotApplied;
  }
  if (group.outcome.kind == OutcomeKind::kAbsent && !group.of_executor) resend_until_ = parts_.gate->now() + kResendMax;
  if (PLANTED_BUG("unknown_is_not_applied")) group.outcome.kind = OutcomeKind::kNotApplied;
  const Outcome failure = group.outcome;
  failed_through_ = std::max(failed_through_, number);  // its successors may have failed before it
  answer(group, {failure}, 0);
  groups_.pop_front();
  base::Error why = failure.error;
  if (failure.kind == OutcomeKind::kUnknown) why = error(Code::kNoQuorum, kPredecessorUnconfirmed);
  if (!PLANTED_BUG("successor_outlives_failure")) fail_from(0, why);
}

void Pipeline::settle_first(const Files& files) {
  Group& group = groups_.front();
  if (group.state != State::kCommitted) return;
  const Micros now = parts_.gate->now();
  if (files.published.index < group.outcome.id.index && !PLANTED_BUG("answered_before_published")) {
    if (!files.usable) return not_published(files.usable.error());
    if (now >= group.published_by) return not_published(error(Code::kTimeout, "the applier is behind"));
    return advance_at(now + kStall);  // a timer cannot be cancelled, and a chain may have hours
  }
  const base::LogId id = group.outcome.id;
  acknowledge(group, files);
  groups_.pop_front();
  if (groups_.empty()) return;
  groups_.front().header.parent = id;
  groups_.front().since = now;
  just_published_ = true;
}

// R24. The requests of the executor wait on the nodes from which they came.
void Pipeline::acknowledge(Group& group, const Files& files) {
  const base::Index index = group.outcome.id.index;
  const auto finish = [this, commit = Commit{group.outcome, true, {}, files.header},
                       digest = files.digest](Group& done) {
    const Micros now = parts_.gate->now();
    gathering_.answered(done.of_executor ? 0 : done.members.size(), now - done.since, now);
    answer(done, commit, digest);
  };
  if (group.of_executor || parts_.gate->is_visible(index)) return finish(group);
  for (auto& watcher : std::exchange(group.watchers, {})) calls_.push_back([done = std::move(watcher)] { done(true); });
  ++unanswered_;
  const auto later = [this, finish,
                      waiting = std::make_shared<Group>(std::move(group))] {  // shared by the copies of this task
    --unanswered_;
    finish(*waiting);
  };
  calls_.push_back([gate = parts_.gate, enter = parts_.enter, index, later] {
    gate->when_visible(index, [enter, later] { enter(later); });
  });
}

void Pipeline::answer(Group& group, const Commit& commit, std::uint64_t digest_of_files) {
  const bool committed = commit.outcome.kind == OutcomeKind::kCommitted;
  const bool published = commit.published || (committed && PLANTED_BUG("reader_waits_for_log"));
  for (auto& watcher : group.watchers)
    calls_.push_back(
        [done = std::move(watcher), published] { done(published || PLANTED_BUG("failure_passes_guard")); });
  for (Group::Member& member : group.members) {
    Commit own = commit;
    if (committed) own.digest = member.digest;
    if (member.digest != digest_of_files) own.header.reset();
    calls_.push_back([done = std::move(member.done), own = std::move(own)]() mutable { done(std::move(own)); });
  }
}

// None of these groups is in any log.
void Pipeline::fail_from(std::size_t first, const base::Error& why) {
  for (std::size_t at = first; at < groups_.size(); ++at) {
    failed_through_ = std::max(failed_through_, groups_[at].number());
    answer(groups_[at], {{OutcomeKind::kNotApplied, {}, why}}, 0);
  }
  groups_.erase(groups_.begin() + static_cast<std::ptrdiff_t>(std::min(first, groups_.size())), groups_.end());
}

bool Pipeline::is_own(const pages::TxHeader& header) const {
  if (groups_.empty() || groups_.front().state < State::kProposed) return false;
  const pages::TxHeader& own = groups_.front().header;
  return header.parent == own.parent && header.digest_after == own.digest_after;
}

void Pipeline::overtaken(const base::Error& why) {
  resend_until_ = 0;
  if (lock_.state() == WriteLock::State::kReserved) lock_.release(lock_.holder());
  if (groups_.empty()) return;
  fail_from(groups_.front().state < State::kProposed || PLANTED_BUG("overtaken_in_flight") ? 0 : 1, why);
}

void Pipeline::not_published(const base::Error& why) {
  if (groups_.empty() || groups_.front().state != State::kCommitted) return;
  Outcome outcome = groups_.front().outcome;
  outcome.error = why;
  grant_.apply_through = outcome.id;  // the next grant of the write lock waits for it
  // For its watchers the group has failed: a connection that reads the files under the write lock would miss it.
  failed_through_ = std::max(failed_through_, groups_.front().number());
  answer(groups_.front(), {outcome}, 0);
  groups_.pop_front();
  fail_from(0, {why.code, why.message + "; nothing was written", 0, why.facts});
}

// --- the lease ------------------------------------------------------------------------------------------------------------

bool Pipeline::needs_lease() const {
  return !lock_.is_free() || (lock_.has_candidate() && groups_.empty() && !lent_) ||
         (!groups_.empty() && groups_.back().state < State::kSent);
}

void Pipeline::use_lease() {
  if (lease_ != Lease::kUnused) return;
  lease_ = Lease::kAsked;
  calls_.push_back([this, gate = parts_.gate, db = parts_.db, enter = parts_.enter] {
    gate->acquire_lease(db, [this, enter](const base::Result<Grant>& grant) { enter([&] { leased(grant); }); });
    enter([this] {
      if (lease_ == Lease::kAsked) lease_ = Lease::kAwaited;
    });
  });
}

void Pipeline::leased(const base::Result<Grant>& grant) {
  lease_ = grant ? Lease::kInUse : Lease::kUnused;
  lease_is_lost_ = !grant;
  if (grant) {
    grant_ = *grant;
    leased_at_ = parts_.gate->now();
    lease_is_spent_ = !groups_.empty();
    wrote_ = !groups_.empty();
  } else if (!groups_.empty()) {
    overtaken(grant.error().code == Code::kBusy ? error(Code::kLeaseLost,
                                                        "the write lease ended, and another node writes; "
                                                        "nothing was written, run the transaction again")
                                                : grant.error());
  } else if (grant.error().code != Code::kBusy || !parts_.gate->leased_elsewhere(parts_.db)) {
    refuse(lock_.take_all(parts_.gate->now()), grant.error());
  }
}

// Nothing else happens to the lease before the gate has heard this: it would take the next use for the one that ends.
void Pipeline::release_lease() {
  lease_ = Lease::kReleasing;
  calls_.push_back(
      [this, gate = parts_.gate, db = parts_.db, lease = grant_.lease, wrote = wrote_, enter = parts_.enter] {
        gate->release_lease(db, lease, wrote);
        enter([this] { lease_ = Lease::kUnused; });
      });
}

// --- going on -------------------------------------------------------------------------------------------------------------

void Pipeline::advance_at(Micros time) {
  if (!timers_.empty() && *timers_.begin() <= time) return;
  timers_.insert(time);
  calls_.push_back([this, loop = parts_.loop, enter = parts_.enter, time] {
    loop->post_at(time, [this, enter, time] { enter([this, time] { timers_.erase(time); }); });
  });
}

Pipeline::Calls Pipeline::advance(const Files& files) {
  if (!groups_.empty()) settle_first(files);
  expire_successors();
  lent_ = files.lent;
  serve_waiters(files);
  if (!groups_.empty()) {
    propose_first(files);
    if (groups_.empty()) serve_waiters(files);
  }
  just_published_ = false;
  if (lease_ == Lease::kInUse && !needs_lease()) release_lease();
  return std::exchange(calls_, {});
}

}  // namespace vfs
