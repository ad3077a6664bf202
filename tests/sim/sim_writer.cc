// Local write transactions of the simulated database (sim_image.h): the steps of vfs/shim/writer_lock.cc and vfs/shim/held_commit.cc for a
// connection of the node's process, those of server/service/attached_writers.cc for one of another process.
#include <algorithm>
#include <utility>

#include "tests/sim/sim_image.h"

namespace sim {

using base::Code;
using base::Micros;
using base::Result;
using base::Status;
using pages::PageNo;
using vfs::Outcome;
using vfs::OutcomeKind;

namespace {

Outcome not_applied(base::Error why) { return {OutcomeKind::kNotApplied, {}, std::move(why)}; }

}  // namespace

// --- WRITER ------------------------------------------------------------------------------------------------------------------

void SimImage::transact(LocalWork work, std::function<void(LocalResult)> done) {
  auto transaction = std::make_shared<Transaction>();
  transaction->work = std::move(work);
  transaction->done = std::move(done);
  if (const Micros after = transaction->work.manner.killed_after; after > 0)
    parts_.sql->post_at(parts_.env->now() + after, [this, transaction] { kill(transaction); });
  const bool surely = transaction->work.executor || transaction->work.manner.takes_turn;
  if (parts_.pipeline != nullptr && (surely || random_.chance(3, 4))) return queue_for_turn(transaction);
  gate_->acquire_lease(id_, [this, transaction](Result<vfs::Grant> grant) {
    parts_.sql->post([this, transaction, grant] {
      if (transaction->over) {
        if (grant) gate_->release_lease(id_, grant->lease, false);
        return;
      }
      if (!grant) return end(transaction, not_applied(grant.error()));
      transaction->grant = *grant;
      wait_for_writer(transaction);
    });
  });
}

void SimImage::wait_for_writer(TransactionPtr transaction) {
  if (const Status status = usable(); !status) return end(transaction, not_applied(status.error()));
  const bool is_free = !writer_ && !applying_ && !job_ && pipeline_.is_idle();
  if (is_free && applied_.index >= transaction->grant.apply_through.index) {
    begin_write(std::move(transaction));
    return;
  }
  waiting_.push_back(transaction);
  parts_.sql->post_at(transaction->work.deadline, [this, transaction] {
    if (std::erase(waiting_, transaction) == 0) return;
    end(transaction, not_applied(base::make_error(Code::kTimeout, "the database did not catch up in time")));
  });
}

void SimImage::wake_waiters() {
  if (waiting_.empty()) return;
  parts_.sql->post([this] {
    for (TransactionPtr& transaction : std::exchange(waiting_, {})) wait_for_writer(std::move(transaction));
  });
}

Micros SimImage::time_open(const LocalWork& work) {
  const auto moment = static_cast<Micros>(random_.below(static_cast<std::uint64_t>(parts_.think_max) + 1));
  if (work.manner.open >= 0) return work.manner.open;
  return think_ > 0 && !work.executor ? think_ : moment;
}

void SimImage::begin_write(TransactionPtr transaction) {
  writer_ = Writer{.transaction = transaction, .since = parts_.env->now()};
  transaction->result.snapshot = applied_;
  transaction->result.count = operations().size();
  parts_.sql->post_at(parts_.env->now() + time_open(transaction->work), [this, transaction] {
    if (!transaction->over) commit(transaction);
  });
}

void SimImage::unlock() {
  writer_.reset();
  try_publish();
  wake_waiters();
  go_on();
}

void SimImage::end(const TransactionPtr& transaction, Outcome outcome) {
  transaction->over = true;
  const bool committed = outcome.kind == OutcomeKind::kCommitted;
  if (transaction->grant.lease) gate_->release_lease(id_, transaction->grant.lease, committed);
  transaction->result.outcome = std::move(outcome);
  transaction->done(transaction->result);
}

void SimImage::end_write(const TransactionPtr& transaction, Outcome outcome) {
  if (transaction->takes_turn) return end_turn(transaction, std::move(outcome));
  if (outcome.kind != OutcomeKind::kCommitted) end_chain(*transaction);
  unlock();
  end(transaction, std::move(outcome));
}

// The system has closed the line of the process, so the owner ends what it had begun. If the log is about to decide, that is waited for.
void SimImage::kill(const TransactionPtr& transaction) {
  if (transaction->over) return;
  transaction->killed = true;
  const Outcome killed = not_applied(base::make_error(Code::kInterrupted, "its process was killed"));
  if (transaction->in_group) return;
  if (transaction->takes_turn)
    return end_turn(transaction, transaction->has_outcome ? transaction->result.outcome : killed);
  const bool writes = writer_ && writer_->transaction == transaction;
  if (writes && writer_->committing) return;
  if (writes) return end_write(transaction, writer_->allowed ? transaction->result.outcome : killed);
  std::erase(waiting_, transaction);
  end(transaction, killed);
}

// --- the commit ----------------------------------------------------------------------------------------------------------------

void SimImage::commit_under_new_lease(const TransactionPtr& transaction) {
  if (transaction->grant.lease) gate_->release_lease(id_, transaction->grant.lease, false);
  transaction->grant = {};
  gate_->acquire_lease(id_, [this, transaction](Result<vfs::Grant> grant) {
    parts_.sql->post([this, transaction, grant] {
      if (grant && transaction->over) return gate_->release_lease(id_, grant->lease, false);
      if (transaction->over) return;
      if (grant) transaction->grant = *grant;
      if (grant && grant->apply_through == applied_ && parts_.env->now() < transaction->work.deadline)
        return commit(transaction);
      end_write(transaction, not_applied(grant ? base::make_error(Code::kLeaseLost, name_) : grant.error()));
    });
  });
}

// The pages as they are after the transaction, which appends from operation number `at` on.
Result<SimImage::Pages> SimImage::change(const LocalWork& work, std::size_t at) {
  Pages changed;
  for (const std::uint64_t op : work.ops) {
    const auto page = static_cast<PageNo>(2 + at / ids_per_page());
    const auto before = pages_.find(page);
    if (before != pages_.end() && changed.count(page) == 0) {
      HQL_TRY(check_page(page));
      changed.emplace(page, before->second);
    }
    base::Bytes& image = changed[page];
    image.resize(page_size_);
    base::store_u64(&image[at % ids_per_page() * 8], op);
    ++at;
  }
  return changed;
}

void SimImage::commit(const TransactionPtr& transaction) {
  const LocalWork& work = transaction->work;
  if (writer_->doomed || work.ops.empty())
    return end_write(transaction, not_applied(writer_->doomed ? *writer_->doomed : base::Error{}));
  auto changed = change(work, transaction->result.count);
  if (!changed) return end_write(transaction, not_applied(changed.error()));
  writer_->committing = !work.manner.attached;
  const auto commit = std::make_shared<Commit>();
  commit->transaction = transaction;
  commit->submission.deadline = work.deadline;
  commit->size_after = std::max(pages_.rbegin()->first, changed->rbegin()->first);
  pages::Tx& tx = commit->submission.tx;
  for (const auto& [page, image] : *changed) {
    const auto before = pages_.find(page);
    tx.patches.push_back(
        pages::make_patch(page, before == pages_.end() ? base::ByteView() : base::ByteView(before->second), image));
  }
  tx.header.db = id_;
  tx.header.parent = applied_;
  tx.header.digest_before = sums_.digest();
  tx.header.digest_after = digest_with(*changed, commit->size_after);
  tx.header.lease_term = transaction->grant.term;
  tx.header.lease = transaction->grant.lease;
  tx.header.page_size = page_size_;
  tx.header.size_after = commit->size_after;
  tx.header.patch_count = static_cast<std::uint32_t>(tx.patches.size());
  tx.header.request_count = static_cast<std::uint32_t>(work.requests.size());
  tx.requests = work.requests;
  commit->submission.transactions = work.requests.empty() ? 1 : 0;
  tx.header.joined = work.joined;
  commit->changed = std::move(*changed);
  transaction->result.changed = true;
  if ((chain_ > 0 && !work.executor) || (parts_.chain_one_in > 0 && random_.chance(1, parts_.chain_one_in)))
    plan_chain(*commit);
  send_part(commit);
}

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
  if (any_writer()->doomed) return end_write(transaction, not_applied(*any_writer()->doomed));
  if (commit->sent == commit->parts.size()) return transaction->takes_turn ? join_group(commit) : send_final(commit);
  if (commit->gives_up != 0 && commit->sent == commit->gives_up)
    return end_write(transaction, not_applied(base::make_error(Code::kInterrupted, "given up")));
  const Micros pause = static_cast<Micros>(random_.below(static_cast<std::uint64_t>(commit->pause_max) + 1));
  const pages::TxPart& part = commit->parts[commit->sent++];
  transaction->chain = {id_, part.origin, part.lease_term, part.lease};
  gate_->submit_part(part, parts_.env->now() + 3 * base::kSecond, [this, commit, pause](const Status& status) {
    parts_.sql->post_at(parts_.env->now() + pause, [this, commit, status] {
      if (commit->transaction->over) return;
      if (status) return send_part(commit);
      part_refused(commit, status.error());
    });
  });
}

void SimImage::part_refused(const CommitPtr& commit, const base::Error& why) {
  const TransactionPtr& transaction = commit->transaction;
  if (why.code != Code::kLeaseLost || transaction->work.executor || transaction->takes_turn || writer_->doomed)
    return end_write(transaction, not_applied(why));
  end_chain(*transaction);
  commit_under_new_lease(transaction);
}

// As the shim does, whatever the reason is that a chain was not committed; and its owner for a process that was killed.
void SimImage::end_chain(Transaction& transaction) {
  if (transaction.chain) gate_->abort_chain(*std::exchange(transaction.chain, std::nullopt));
}

void SimImage::send_final(const CommitPtr& commit) {
  writer_->committing = true;
  writer_->computed = true;
  // As group commit does: the lease is free as soon as the proposal is on its way.
  if (random_.chance(1, 2) || commit->transaction->work.manner.passes_on)
    commit->submission.sent = [this, transaction = commit->transaction] {
      gate_->release_lease(id_, std::exchange(transaction->grant.lease, {}), true);
    };
  gate_->submit(std::move(commit->submission), [this, commit](const Outcome& outcome) {
    parts_.sql->post([this, commit, outcome] { decided(commit, outcome); });
  });
}

void SimImage::decided(const CommitPtr& commit, const Outcome& outcome) {
  const TransactionPtr& transaction = commit->transaction;
  const Manner& manner = transaction->work.manner;
  writer_->committing = !manner.attached;
  writer_->allowed = outcome.kind == OutcomeKind::kCommitted;
  if (writer_->allowed) owed_ = outcome.id.index;
  transaction->result.outcome = outcome;
  if (transaction->killed) return end_write(transaction, outcome);  // the applier publishes it
  if (manner.lingers == 0) return finish(commit);
  parts_.sql->post_at(parts_.env->now() + manner.lingers, [this, commit] {
    if (!commit->transaction->over) finish(commit);
  });
}

void SimImage::finish(const CommitPtr& commit) {
  const TransactionPtr& transaction = commit->transaction;
  const Outcome outcome = transaction->result.outcome;
  if (outcome.kind == OutcomeKind::kAbsent && !transaction->work.executor && !writer_->doomed) {
    end_chain(*transaction);
    return commit_under_new_lease(transaction);
  }
  // After a failed write the transaction is committed all the same: the applier publishes it.
  if (outcome.kind == OutcomeKind::kCommitted && append_wal(outcome.id, commit->changed, commit->size_after)) {
    put(commit->changed, commit->size_after);
    show(outcome.id);
  }
  end_write(transaction, outcome);
}

}  // namespace sim
