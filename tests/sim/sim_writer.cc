// What all local write transactions of the simulated database (sim_image.h) share: their start, their end, the death of
// their process, and chains. The steps in between are in sim_turns.cc, or in sim_old_library.cc.
#include <utility>

#include "tests/sim/sim_image.h"

namespace sim {

using base::Code;
using base::Micros;
using base::Status;
using vfs::Outcome;
using vfs::OutcomeKind;

void SimImage::transact(LocalWork work, std::function<void(LocalResult)> done) {
  auto transaction = std::make_shared<Transaction>();
  transaction->work = std::move(work);
  transaction->done = std::move(done);
  if (const Micros after = transaction->work.manner.killed_after; after > 0)
    parts_.sql->post_at(parts_.env->now() + after, [this, transaction] { kill(transaction); });
  if (transaction->work.manner.old_library) return take_lease(transaction);
  queue_for_turn(transaction);
}

Micros SimImage::time_open(const LocalWork& work) {
  const auto moment = static_cast<Micros>(random_.below(static_cast<std::uint64_t>(parts_.think_max) + 1));
  if (work.manner.open >= 0) return work.manner.open;
  return think_ > 0 && !work.executor ? think_ : moment;
}

void SimImage::end(const TransactionPtr& transaction, Outcome outcome) {
  transaction->over = true;
  const bool committed = outcome.kind == OutcomeKind::kCommitted;
  if (transaction->grant.lease) gate_->release_lease(id_, transaction->grant.lease, committed);
  transaction->result.outcome = std::move(outcome);
  transaction->done(transaction->result);
}

void SimImage::end_write(const TransactionPtr& transaction, Outcome outcome) {
  if (!transaction->work.manner.old_library) return end_turn(transaction, std::move(outcome));
  if (outcome.kind != OutcomeKind::kCommitted) end_chain(*transaction);
  unlock();
  end(transaction, std::move(outcome));
}

// The system has closed the line of the process, so the owner ends what it had begun. If the log is about to decide, that is waited for.
void SimImage::kill(const TransactionPtr& transaction) {
  if (transaction->over) return;
  transaction->killed = true;
  const Outcome killed = not_applied(base::make_error(Code::kInterrupted, "its process was killed"));
  if (transaction->work.manner.old_library) return kill_old_library(transaction, killed);
  if (!transaction->in_group) end_turn(transaction, transaction->has_outcome ? transaction->result.outcome : killed);
}

// --- chains ------------------------------------------------------------------------------------------------------------------

void SimImage::plan_chain(Commit& commit) {
  const LocalWork& work = commit.transaction->work;
  if (chain_ > 0 && !work.executor) {
    cut_into_parts(commit, chain_);
    commit.pause_max = chain_pause_;
    return;
  }
  cut_into_parts(commit, static_cast<std::uint32_t>(1 + random_.below(6)));
  if (!work.executor && !work.manner.careful) make_careless(commit);  // others wait for the executor
}

// The patches go with the first part, or with the last one: a chain that lacks a part has other pages.
void SimImage::cut_into_parts(Commit& commit, std::uint32_t count) {
  pages::Tx& tx = commit.submission.tx;
  tx.header.origin = gate_->new_origin(id_);
  tx.header.part_count = count;
  for (std::uint32_t number = 0; number < count; ++number)
    commit.parts.push_back({id_, tx.header.origin, tx.header.lease_term, tx.header.lease, number, {}});
  (random_.chance(1, 2) ? commit.parts.front() : commit.parts.back()).patches = std::exchange(tx.patches, {});
}

// Some chains stay open while other things happen. Some are given up in the middle. And some lose count: the
// final entry speaks of a part that never came, and must be void.
void SimImage::make_careless(Commit& commit) {
  if (random_.chance(1, 3)) commit.pause_max = 300 * base::kMillisecond;
  if (random_.chance(1, 8)) {
    commit.gives_up = static_cast<std::size_t>(1 + random_.below(commit.parts.size()));
  } else if (random_.chance(1, 5)) {
    commit.parts.pop_back();
  }
}

void SimImage::send_part(const CommitPtr& commit) {
  const TransactionPtr& transaction = commit->transaction;
  const auto doomed = transaction->work.manner.old_library ? writer_->doomed : transaction->doomed;
  if (doomed) return end_write(transaction, not_applied(*doomed));
  if (commit->sent == commit->parts.size())
    return transaction->work.manner.old_library ? send_final(commit) : join_group(commit);
  if (commit->gives_up != 0 && commit->sent == commit->gives_up)
    return end_write(transaction, not_applied(base::make_error(Code::kInterrupted, "given up")));
  const Micros pause = static_cast<Micros>(random_.below(static_cast<std::uint64_t>(commit->pause_max) + 1));
  const pages::TxPart& part = commit->parts[commit->sent++];
  transaction->chain = {id_, part.origin, part.lease_term, part.lease};
  gate_->submit_part(part, parts_.env->now() + gate_->commit_timeout(), [this, commit, pause](const Status& status) {
    parts_.sql->post_at(parts_.env->now() + pause, [this, commit, status] {
      if (commit->transaction->over) return;
      if (status) return send_part(commit);
      if (commit->transaction->work.manner.old_library) return part_refused(commit, status.error());
      const bool is_absent = status.error().code == Code::kLeaseLost;
      end_or_resend(commit->transaction,
                    {is_absent ? OutcomeKind::kAbsent : OutcomeKind::kNotApplied, {}, status.error()});
    });
  });
}

// As the shim does, whatever the reason is that a chain was not committed; and its owner for a process that was killed.
void SimImage::end_chain(Transaction& transaction) {
  if (transaction.chain) gate_->abort_chain(*std::exchange(transaction.chain, std::nullopt));
}

}  // namespace sim
