// Local write transactions of the simulated database (sim_image.h) whose attached process has a library without a
// pipeline: the steps of server/service/attached_wal_writers.cc. Such a process takes the lease and holds WRITER.
#include <algorithm>
#include <utility>

#include "tests/sim/sim_image.h"

namespace sim {

using base::Code;
using base::Result;
using base::Status;
using pages::PageNo;
using vfs::Outcome;
using vfs::OutcomeKind;

// --- WRITER ------------------------------------------------------------------------------------------------------------------

void SimImage::take_lease(const TransactionPtr& transaction) {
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

void SimImage::kill_old_library(const TransactionPtr& transaction, const Outcome& killed) {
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
  tx.header.joined = work.joined;
  commit->changed = std::move(*changed);
  transaction->result.changed = true;
  if (chain_ > 0 || (parts_.chain_one_in > 0 && random_.chance(1, parts_.chain_one_in))) plan_chain(*commit);
  send_part(commit);
}

void SimImage::part_refused(const CommitPtr& commit, const base::Error& why) {
  const TransactionPtr& transaction = commit->transaction;
  if (why.code != Code::kLeaseLost || writer_->doomed) return end_write(transaction, not_applied(why));
  end_chain(*transaction);
  commit_under_new_lease(transaction);
}

void SimImage::send_final(const CommitPtr& commit) {
  writer_->committing = true;
  writer_->computed = true;
  gate_->submit(std::move(commit->submission), [this, commit](const Outcome& outcome) {
    parts_.sql->post([this, commit, outcome] { decided(commit, outcome); });
  });
}

void SimImage::decided(const CommitPtr& commit, const Outcome& outcome) {
  const TransactionPtr& transaction = commit->transaction;
  const Manner& manner = transaction->work.manner;
  writer_->committing = false;
  writer_->allowed = outcome.kind == OutcomeKind::kCommitted;
  if (writer_->allowed) {
    owed_ = outcome.id.index;
    ++parts_.counts->of_old_libraries;
  }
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
  if (outcome.kind == OutcomeKind::kAbsent && !writer_->doomed) {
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
