// Local write transactions of the simulated database (sim_image.h) that go through the real vfs::Pipeline: the steps of
// vfs/image/database_pipeline.cc for its owner, and those of vfs/shim/ for the lock and the commit of a connection.
#include <algorithm>
#include <utility>

#include "tests/sim/sim_image.h"
#include "vfs/pipeline/fence.h"

namespace sim {

using base::Code;
using base::Micros;
using base::Result;
using pages::PageNo;
using vfs::OutcomeKind;

namespace {

constexpr Micros kPreemptedMax = base::kMillisecond;
constexpr Micros kPatience = 10 * base::kMillisecond;  // as in vfs/lock/busy_wait.h

}  // namespace

// --- the owner ---------------------------------------------------------------------------------------------------------------

vfs::Pipeline::Parts SimImage::pipeline_parts() {
  const auto enter = [this](const base::Task& task) {
    task();
    go_on();
  };
  return {id_, name_, page_size_, gate_, parts_.loop, enter};
}

vfs::Pipeline::Files SimImage::files() const {
  return {.published = applied_,
          .digest = sums_.digest(),
          .page_count = sums_.page_count(),
          .held = writer_ || applying_ || owed_ > applied_.index,
          .wanted = checkpoints_waiting_ > 0,
          .lent = writer_.has_value(),
          .usable = usable()};
}

void SimImage::go_on() {
  vfs::Pipeline::Calls calls = pipeline_.advance(files());
  if (pipeline_.writer() != (turn_ ? turn_->transaction.get() : nullptr)) {
    turn_.reset();
    for (const TransactionPtr& transaction : queue_)
      if (transaction.get() == pipeline_.writer())
        turn_ = Writer{.transaction = transaction, .since = parts_.env->now()};
    if (turn_) std::erase(queue_, turn_->transaction);
  }
  if (!std::exchange(was_idle_, pipeline_.is_idle()) && was_idle_) wake_waiters();
  if (calls.empty()) return;
  auto run = [calls = std::move(calls)] {
    for (const base::Task& call : calls) call();
  };
  // A real thread runs them outside the mutex, so others can come first.
  if (!random_.chance(1, 4)) return run();
  parts_.sql->post_at(parts_.env->now() + static_cast<Micros>(random_.below(kPreemptedMax)), std::move(run));
}

void SimImage::tell_pipeline_of_job() {
  job_is_own_ = !state_ && pipeline_.is_own(job_->header);
  if (job_is_own_ || pipeline_.is_idle() || (!state_ && job_->id.index <= applied_.index)) return;
  const base::Error why = base::make_error(Code::kLeaseLost, "another transaction came first");
  pipeline_.overtaken(why);
  if (turn_) doom_turn(why);
}

void SimImage::check_invariants() const {
  pipeline_.check_invariants();
  CHECK(!writer_ || pipeline_.is_idle());
  // Nobody waits for a transaction that will never be published. A repair can take the files back.
  if (pipeline_.write_lock().has_waiters() && pipeline_.is_idle() && !parts_.rot && usable()) {
    const base::Index named = pipeline_.tip(files())->grant.apply_through.index;
    CHECK(named <= applied_.index || named > gate_->applied());
  }
  CHECK(pipeline_.writer() == (turn_ ? turn_->transaction.get() : nullptr));
}

void SimImage::want_checkpoint(Micros patience) {
  ++checkpoints_waiting_;
  parts_.maintenance->post_at(parts_.env->now() + patience, [this] {
    --checkpoints_waiting_;
    go_on();
  });
}

// The transaction loses the write lock, and notices that at its next step. The caller calls go_on().
void SimImage::doom_turn(const base::Error& why) {
  turn_->transaction->doomed = why;
  pipeline_.unlock(turn_->transaction.get());
  turn_.reset();
}

// --- the write lock ----------------------------------------------------------------------------------------------------------

void SimImage::queue_for_turn(const TransactionPtr& transaction) {
  transaction->mode = transaction->work.executor || random_.chance(1, 16) ? vfs::PipelineMode::kOff
                      : random_.chance(1, 2)                              ? vfs::PipelineMode::kSafe
                                                                          : vfs::PipelineMode::kFull;
  const Manner& manner = transaction->work.manner;
  if (manner.mode) transaction->mode = *manner.mode;
  transaction->kind = manner.kind.value_or(random_.chance(1, 2) ? TxKind::kWrite : TxKind::kHandsOut);
  queue_.push_back(transaction);
  const Micros now = parts_.env->now();
  const Micros deadline = transaction->work.deadline;
  ask_lock(transaction, {.mode = transaction->mode,
                         .reserves = random_.chance(1, 8),
                         .deadline = deadline,
                         .patience = random_.chance(1, 2) ? kPatience : deadline - now,
                         .since = now,
                         .fence = manner.fence_of_uri ? vfs::fence_id(transaction->work.joined) : 0});
}

// As a connection with a busy handler: it asks again until its deadline.
void SimImage::ask_lock(const TransactionPtr& transaction, const vfs::LockRequest& request) {
  pipeline_.lock(transaction.get(), request, files(), [this, transaction, request](const Result<vfs::Tip>& tip) {
    // Now and then a reader outlasts its reservation.
    const Micros reads = tip && request.reserves && random_.chance(1, 16) ? vfs::kReservationMax + kPatience : 0;
    parts_.sql->post_at(parts_.env->now() + reads, [this, transaction, request, tip] {
      if (transaction->over) return;
      if (transaction->doomed) return end_turn(transaction, not_applied(*transaction->doomed));
      const bool retries = !tip && tip.error().code == Code::kBusy && parts_.env->now() < request.deadline;
      if (!tip && !retries) return end_turn(transaction, not_applied(tip.error()));
      if (retries || request.reserves) {
        vfs::LockRequest next = request;
        next.reserves = false;
        next.patience = std::max(request.patience, vfs::kStall);
        return ask_lock(transaction, next);
      }
      // The layers fit only the files for which they were given.
      const Result<vfs::Tip> current = tip->published == applied_ ? tip : pipeline_.tip(files());
      if (!current) return end_turn(transaction, not_applied(current.error()));
      begin_on(transaction, *current);
    });
  });
  go_on();
}

// Also for one that is still in the queue, or has joined its group.
void SimImage::end_turn(const TransactionPtr& transaction, vfs::Outcome outcome) {
  if (outcome.kind != OutcomeKind::kCommitted) end_chain(*transaction);
  std::erase(queue_, transaction);
  pipeline_.unlock(transaction.get());
  go_on();
  end(transaction, std::move(outcome));
}

// As vfs/shim/held_commit.cc: an absent chain takes the write lock again, before all who wait.
void SimImage::end_or_resend(const TransactionPtr& transaction, vfs::Outcome outcome) {
  const Micros left = transaction->work.deadline - parts_.env->now();
  if (outcome.kind != OutcomeKind::kAbsent || transaction->work.executor || transaction->killed || left <= 0)
    return end_turn(transaction, std::move(outcome));
  end_chain(*transaction);
  if (turn_ && turn_->transaction == transaction) turn_.reset();
  transaction->is_resent = true;
  transaction->has_outcome = false;
  queue_.push_back(transaction);
  ask_lock(transaction, {.mode = transaction->mode,
                         .deadline = transaction->work.deadline,
                         .patience = left,
                         .since = vfs::LockRequest::kBeforeAll,
                         .fence = transaction->work.manner.fence_of_uri ? vfs::fence_id(transaction->work.joined) : 0});
}

void SimImage::begin_on(const TransactionPtr& transaction, const vfs::Tip& tip) {
  if (transaction->is_resent) {
    if (tip.digest != transaction->tip.digest)
      return end_turn(transaction, not_applied(base::make_error(Code::kLeaseLost, "its chain was overtaken")));
    transaction->tip.grant = tip.grant;
    return commit_on_tip(transaction);
  }
  transaction->tip = tip;
  Pages& snapshot = transaction->snapshot = pages_;
  Pages pending;
  for (const auto& layer : tip.layers)
    for (const vfs::Layer::Page& page : layer->pages) {
      base::Bytes& image = snapshot[page.patch->page];
      image.resize(page_size_);
      CHECK(pages::apply_patch(*page.patch, image));
      pending[page.patch->page] = image;
    }
  if (!parts_.rot && digest_with(pending, tip.page_count) != tip.digest)
    parts_.breach("the layers of a tip of " + name_ + " do not give its digest");
  transaction->result.snapshot = tip.published;
  const std::vector<std::uint64_t> seen = operations_in(snapshot);
  transaction->result.count = seen.size();
  transaction->is_on_pending = !tip.layers.empty();
  if (!parts_.rot || sound()) {
    transaction->result.computed_from = seen.size();
    if (transaction->is_on_pending) transaction->last_pending = seen.back();
  }
  transaction->is_chain = (chain_ > 0 && !transaction->work.executor) ||
                          (parts_.chain_one_in > 0 && random_.chance(1, 2 * parts_.chain_one_in));
  admit(transaction);
}

// --- the commit --------------------------------------------------------------------------------------------------------------

void SimImage::commit_on_tip(const TransactionPtr& transaction) {
  const LocalWork& work = transaction->work;
  if (transaction->doomed || work.ops.empty())
    return end_turn(transaction, not_applied(transaction->doomed.value_or(base::Error{})));
  const Pages& snapshot = transaction->snapshot;
  const vfs::Tip& tip = transaction->tip;
  const auto commit = std::make_shared<Commit>();
  commit->transaction = transaction;
  std::size_t at = transaction->result.count;
  for (const std::uint64_t op : work.ops) {
    const auto page = static_cast<PageNo>(2 + at / ids_per_page());
    const auto before = snapshot.find(page);
    const auto image =
        commit->changed.try_emplace(page, before != snapshot.end() ? before->second : base::Bytes(page_size_));
    base::store_u64(&image.first->second[at++ % ids_per_page() * 8], op);
  }
  pages::Tx& tx = commit->submission.tx;
  for (const auto& [page, image] : commit->changed) {
    const base::ByteView before = snapshot.contains(page) ? base::ByteView(snapshot.at(page)) : base::ByteView();
    tx.patches.push_back(pages::make_patch(page, before, image));
    commit->hashes.push_back(
        {page, before.empty() ? 0 : pages::page_hash(page, before), pages::page_hash(page, image)});
  }
  tx.header.digest_before = tip.digest;
  tx.header.lease_term = tip.grant.term;
  tx.header.lease = tip.grant.lease;
  tx.header.size_after = std::max(tip.page_count, commit->changed.rbegin()->first);
  tx.header.joined = work.joined;
  tx.requests = work.requests;
  transaction->result.changed = true;
  turn_->committing = !work.manner.attached;
  if (transaction->is_chain) plan_chain(*commit);
  send_part(commit);
}

void SimImage::join_group(const CommitPtr& commit) {
  const TransactionPtr& transaction = commit->transaction;
  const LocalWork& work = transaction->work;
  // As the shim. Commands are left to the pipeline.
  const bool has_own_fence =
      !work.joined.empty() && !vfs::has_more_than_fence(work.joined) && !work.manner.fence_of_uri;
  vfs::Change change{.tx = std::move(commit->submission.tx),
                     .changed = commit->hashes,
                     .alone = transaction->mode == vfs::PipelineMode::kOff || has_own_fence,
                     .of_executor = transaction->work.executor,
                     .deadline = transaction->work.deadline};
  const vfs::Pipeline::HashOf hash_of = [this](PageNo page) { return sums_.at(page); };
  if (const auto page = pipeline_.damaged_page(change, files(), hash_of)) {
    if (!parts_.rot) parts_.breach("page " + std::to_string(*page) + " of " + name_ + " is taken for damaged");
    if (pages_.contains(*page)) (void)check_page(*page);
    return end_turn(transaction, not_applied(base::make_error(Code::kDiverged, "a page does not match its hash")));
  }
  transaction->in_group = true;
  pipeline_.join(transaction.get(), std::move(change), files(), hash_of,
                 [this, transaction](const vfs::Commit& answer) {
                   check_answer(*transaction, answer);
                   parts_.sql->post([this, transaction, outcome = answer.outcome] { answered(transaction, outcome); });
                 });
  go_on();
}

void SimImage::check_answer(const Transaction& transaction, const vfs::Commit& answer) {
  const vfs::Outcome& outcome = answer.outcome;
  const std::string what = "operation " + std::to_string(transaction.work.ops.back());
  if (!transaction.in_group) parts_.breach(what + " is answered twice");
  if (outcome.error.code == Code::kFenced && transaction.work.joined.empty())
    parts_.breach(what + " has no fence, and failed by that of another");
  // With rot a repair can take the files back to an older state.
  if (answer.published && !parts_.rot) {
    const std::vector<std::uint64_t> there = operations();
    if (std::search(there.begin(), there.end(), transaction.work.ops.begin(), transaction.work.ops.end()) ==
        there.end())
      parts_.breach(what + " is acknowledged and not in its database");
  }
  PipelineCounts& counts = *parts_.counts;
  const bool on_pending = !transaction.tip.layers.empty();
  if (outcome.kind == OutcomeKind::kUnknown) ++counts.unknown;
  if (outcome.kind == OutcomeKind::kNotApplied && on_pending) ++counts.failed_successors;
  if (outcome.kind != OutcomeKind::kCommitted) return;
  if (answer.published && !transaction.work.executor && parts_.acknowledged) parts_.acknowledged(id_, outcome.id);
  ++counts.committed;
  if (!answer.published) ++counts.unpublished;
  if (on_pending) ++counts.successors;
  if (std::exchange(last_answered_, outcome.id) == outcome.id) ++counts.companions;
  // With nothing before it, its first proposal was under the lease of its turn. A lease ends with its term (R7).
  if (!on_pending && outcome.id.term != transaction.tip.grant.term) ++counts.proposed_again;
}

void SimImage::answered(const TransactionPtr& transaction, const vfs::Outcome& outcome) {
  transaction->in_group = false;
  transaction->result.outcome = outcome;
  transaction->has_outcome = true;
  const Micros lingers = transaction->killed ? 0 : transaction->work.manner.lingers;
  if (lingers == 0) return end_or_resend(transaction, outcome);
  parts_.sql->post_at(parts_.env->now() + lingers, [this, transaction, outcome] {
    if (!transaction->over) end_turn(transaction, outcome);
  });
}

}  // namespace sim
