// What a connection of the simulated database (sim_image.h) does between its snapshot and its commit, for each TxKind of
// transaction: when it waits for pending pages, and what its program learns (R23). Cluster::check_content() judges that.
#include <utility>

#include "base/planted_bug.h"
#include "tests/sim/sim_image.h"

namespace sim {
namespace {

using base::Code;
using base::Micros;
using vfs::PipelineMode;

bool begins_on_pending(TxKind kind, PipelineMode mode) {
  if (kind == TxKind::kHandsOut && PLANTED_BUG("hands_out_begins_early")) return true;
  if (kind == TxKind::kSecondConnection && PLANTED_BUG("second_begins_early")) return true;
  return mode == PipelineMode::kFull || kind == TxKind::kWrite || kind == TxKind::kNoChange || kind == TxKind::kError;
}

bool mutant_skips_wait(TxKind kind) {
  return (kind == TxKind::kNoChange && PLANTED_BUG("noop_does_not_wait")) ||
         (kind == TxKind::kError && PLANTED_BUG("error_does_not_wait")) ||
         (kind == TxKind::kRollback && PLANTED_BUG("rollback_does_not_wait"));
}

bool mutant_keeps_result(TxKind kind) {
  return (kind == TxKind::kNoChange && PLANTED_BUG("noop_keeps_result")) ||
         (kind == TxKind::kError && PLANTED_BUG("error_keeps_result")) ||
         (kind == TxKind::kRollback && PLANTED_BUG("rollback_keeps_result"));
}

base::Error base_failure() { return base::make_error(Code::kLeaseLost, "its base has failed"); }

}  // namespace

// Calls `then` once, unless the transaction ends first.
void SimImage::await_base(const TransactionPtr& transaction, std::optional<Micros> timeout,
                          const std::function<void(Waited)>& then) {
  const auto resumed = std::make_shared<bool>(false);  // shared by the watcher and the timer
  const auto resume = [transaction, then, resumed](Waited waited) {
    if (transaction->over || std::exchange(*resumed, true)) return;
    if (waited == Waited::kPublished) {
      transaction->is_on_pending = false;
      transaction->result.confirmed = transaction->last_pending;
    }
    then(waited);
  };
  pipeline_.watch(transaction->tip.layers.back()->group, [this, resume](bool is_published) {
    parts_.sql->post([=] { resume(is_published ? Waited::kPublished : Waited::kFailed); });
  });
  if (timeout) parts_.sql->post_at(parts_.env->now() + *timeout, [resume] { resume(Waited::kTimedOut); });
  go_on();
}

void SimImage::admit(const TransactionPtr& transaction) {
  if (!transaction->is_on_pending || begins_on_pending(transaction->kind, transaction->mode))
    return run_statements(transaction);
  await_base(transaction, vfs::kStall, [this, transaction](Waited waited) {
    if (waited != Waited::kPublished)
      return end_turn(transaction, not_applied(base::make_error(Code::kBusy, "another transaction commits")));
    ++parts_.counts->waited_to_begin;
    run_statements(transaction);
  });
}

// Every transaction reads the last operation, so every result depends on all that is pending.
void SimImage::run_statements(const TransactionPtr& transaction) {
  const TxKind kind = transaction->kind;
  const bool rows_count = transaction->mode != PipelineMode::kFull || PLANTED_BUG("full_promises_safe");
  if (rows_count && (kind == TxKind::kHandsOut || kind == TxKind::kRollback))
    transaction->result.handed_out = transaction->last_pending;
  const auto stay_open = [this, transaction, kind] {
    parts_.sql->post_at(parts_.env->now() + time_open(transaction->work), [this, transaction, kind] {
      if (transaction->over) return;
      const bool commits = kind == TxKind::kWrite || kind == TxKind::kHandsOut || kind == TxKind::kSecondConnection;
      commits ? begin_commit(transaction) : end_without_commit(transaction);
    });
  };
  kind == TxKind::kSecondConnection ? read_under_lock(transaction, stay_open) : stay_open();
}

// The second connection has no pending pages. It reads the files, and the holder's write depends on that.
void SimImage::read_under_lock(const TransactionPtr& holder, const base::Task& then) {
  const auto read = [this, holder, then] {
    if (sound()) holder->result.computed_from = operations().size();
    then();
  };
  if (!holder->is_on_pending || holder->mode != PipelineMode::kFull || PLANTED_BUG("reader_does_not_wait"))
    return read();
  const bool is_local_read = random_.chance(1, 2);
  await_base(holder, is_local_read ? vfs::kStall : gate_->commit_timeout(), [this, holder, read](Waited waited) {
    const bool dooms = (waited == Waited::kTimedOut && !PLANTED_BUG("timeout_dooms_nobody")) ||
                       (waited == Waited::kFailed && !PLANTED_BUG("failed_wait_dooms_nobody"));
    if (waited == Waited::kPublished) ++parts_.counts->waited;
    if (dooms && !holder->doomed) {
      ++parts_.counts->doomed_by_reader;
      doom_turn(base::make_error(Code::kLeaseLost, "a reader of its process has missed its base"));
      go_on();
    }
    read();
  });
}

// The parts of a chain need a published base, and the lease of now (vfs/shim/chain_writer.cc).
void SimImage::begin_commit(const TransactionPtr& transaction) {
  if (transaction->is_chain && transaction->is_on_pending)
    return await_base(transaction, std::nullopt, [this, transaction](Waited waited) {
      if (waited != Waited::kPublished) return end_turn(transaction, not_applied(base_failure()));
      ++parts_.counts->waited;
      begin_commit(transaction);
    });
  if (transaction->is_chain && !transaction->tip.layers.empty())
    if (const base::Result<vfs::Tip> now = pipeline_.tip(files())) transaction->tip.grant = now->grant;
  commit_on_tip(transaction);
  if (PLANTED_BUG("asynchronous_commit") && transaction->in_group && transaction->work.manner.kind == TxKind::kWrite)
    std::exchange(transaction->done, [](const LocalResult&) {})({.outcome = {vfs::OutcomeKind::kCommitted}});
}

void SimImage::end_without_commit(const TransactionPtr& transaction) {
  const auto tell_result = [this, transaction] {
    transaction->result.confirmed = transaction->last_pending;
    end_turn(transaction, not_applied(base::make_error(Code::kSql, "it commits nothing")));
  };
  if (!transaction->is_on_pending || mutant_skips_wait(transaction->kind)) return tell_result();
  pipeline_.unlock(transaction.get());
  await_base(transaction, std::nullopt, [this, transaction, tell_result](Waited waited) {
    const bool holds = waited == Waited::kPublished || mutant_keeps_result(transaction->kind);
    ++(holds ? parts_.counts->results_confirmed : parts_.counts->results_failed);
    holds ? tell_result() : end_turn(transaction, not_applied(base_failure()));
  });
}

}  // namespace sim
