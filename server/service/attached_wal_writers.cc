// Write transactions of attached processes whose library is older than private WALs (ARCHITECTURE 9). Such a process holds
// WRITER, writes the -wal itself, and publishes its transaction after the outcome.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/fault.h"
#include "client/rpc/attached_call.h"
#include "server/mark.h"
#include "server/service/attached_writer.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

// So often is checked whether the process of a commit in doubt still waits.
constexpr Micros kLookAtHeld = 20 * base::kMillisecond;

}  // namespace

// A commit that was sent to the former owner. Shared by the steps of the search and the answer about the lease.
struct AttachedWriters::Doubt {
  pages::TxHeader proposed;
  Micros deadline = 0;
  bool asking = false;  // for the lease
  // The last transaction of the database when the leader granted a later lease. It takes no proposal of an earlier lease from then on.
  std::optional<base::LogId> last_at_grant;
};

// kBeginWrite. The library has read already, so it does not wait for another transaction. It gets WRITER on top of the write lock.
void AttachedWriters::begin(std::uint64_t line, const rpc::Call& call, const Answered& done) {
  const Micros deadline = std::min(deadline_in(node_, call.wait_ms), node_.now() + node_.commit_timeout());
  const auto database = images_.find(call.text);
  const base::LogId before = database != nullptr ? database->committed_state().last : base::LogId{};
  ask_lock(line, call, {.mode = vfs::PipelineMode::kOff, .deadline = deadline}, done,
           [this, done, before](const WriterPtr& writer, const vfs::Tip& tip) {
             if (auto locked = writer->database.lock_writer_after(*writer, {}, node_.now()); !locked) {
               end(writer->line);
               const base::Error& why = locked.error();
               return done(why.code == Code::kTimeout ? base::make_error(Code::kBusy, why.message) : why);
             }
             writer->old = std::make_unique<Writer::OldLibrary>(Writer::OldLibrary{.grant = tip.grant});
             const vfs::CommittedState state = writer->database.committed_state();
             writer->old->found_old_snapshot = state.last != before;
             done(rpc::encode(rpc::WriteBegun{tip.grant, state}));
           });
}

// kEndWrite. With an old snapshot SQLite ends its write, sleeps, and reads again. Beside steady writers it would find an old snapshot
// every time. So the line keeps a reservation for that next attempt.
void AttachedWriters::end_write(std::uint64_t line, const WriterPtr& writer, const Answered& done) {
  constexpr std::uint32_t kReserveMs = 10;
  end(line);
  if (writer == nullptr || !writer->old || !writer->old->found_old_snapshot) return done(Bytes());
  const vfs::DatabaseParams& params = writer->database.params();
  expect(line, {.op = rpc::Op::kExpectWrite, .text = params.name, .number = params.id.value, .wait_ms = kReserveMs},
         [done](const Result<Bytes>&) { done(Bytes()); });
}

// kExpectWrite: a reservation.
void AttachedWriters::expect(std::uint64_t line, const rpc::Call& call, const Answered& done) {
  const Micros wait = call.wait_ms * base::kMillisecond;
  ask_lock(
      line, call, {.mode = vfs::PipelineMode::kOff, .reserves = true, .deadline = node_.now() + wait, .patience = wait},
      [done](const Result<Bytes>&) { done(rpc::encode_number(0)); },
      [done](const WriterPtr&, const vfs::Tip&) { done(rpc::encode_number(1)); });
}

void AttachedWriters::serve_old_library(const WriterPtr& writer, const rpc::Call& call, Answered done) {
  if (call.op == rpc::Op::kRenewLease) return renew(writer, std::move(done));
  if (call.op == rpc::Op::kCommit) return commit(writer, call, std::move(done));
  if (call.op != rpc::Op::kNewWal)
    return done(base::make_error(Code::kProtocol, "an operation that is none of a write transaction"));
  // Not on the maintenance lane: there a checkpoint may be waiting for WRITER, which this transaction has.
  apply_.post([this, writer, salts = call.number, done] {
    const base::Status recorded =
        writer->database.wal_restarted(static_cast<std::uint32_t>(salts >> 32), static_cast<std::uint32_t>(salts));
    loop_.post([done, recorded] { plain(done)(recorded); });
  });
}

void AttachedWriters::release_own_lease(Writer& writer) {
  Writer::OldLibrary& old = *writer.old;
  if (std::exchange(old.owns_lease, false))
    node_.release_lease(writer.database.params().id, old.grant.lease, old.committed != base::LogId{});
}

// The pipeline asks for no lease while this writer has WRITER. So the writer asks by itself.
void AttachedWriters::renew(const WriterPtr& writer, Answered done) {
  writer->database.unlock(*writer);
  release_own_lease(*writer);
  node_.acquire_lease(writer->database.params().id,
                      [this, writer, done = std::move(done)](const Result<vfs::Grant>& grant) {
                        loop_.post([this, writer, done, grant] {
                          if (stopped_) return;
                          if (!grant) return done(grant.error());
                          writer->old->grant = *grant;
                          writer->old->owns_lease = true;
                          if (writer->gone) return release_own_lease(*writer);
                          done(rpc::encode(rpc::WriteBegun{*grant, writer->database.committed_state()}));
                        });
                      });
}

void AttachedWriters::commit(const WriterPtr& writer, const rpc::Call& call, Answered done) {
  auto commit = rpc::decode_attached_commit(call.request);
  if (!commit) return done(commit.error());
  vfs::Database& database = writer->database;
  writer->committing = true;
  writer->old->found_old_snapshot = false;
  writer->old->answer = std::move(done);
  for (const vfs::ChangedPage& page : commit->changed) {
    // R11: a patch that was made on other bytes would give other pages on the other nodes.
    if (page.before != 0 && page.before != database.page_hash(page.page)) return refuse_damaged(writer, page.page);
    writer->old->changed.emplace_back(page.page, page.after);
  }
  vfs::Submission submission;
  submission.tx = std::move(commit->tx);
  submission.deadline = deadline_in(node_, call.timeout_ms);
  pages::TxHeader& header = submission.tx.header;
  header.db = database.params().id;
  header.page_size = database.params().page_size;
  const vfs::CommittedState state = database.committed_state();
  writer->old->size_after = header.size_after;
  writer->old->digest_after = database.digest_with(writer->old->changed, header.size_after);
  header.parent = state.last;
  header.digest_before = state.digest;
  header.digest_after = writer->old->digest_after;
  header.lease_term = writer->old->grant.term;
  header.lease = writer->old->grant.lease;
  static_cast<void>(HQL_FAULT_POINT("attached.commit"));
  node_.submit(std::move(submission), [this, writer](const vfs::Outcome& outcome) {
    if (loop_.is_current()) return decided(writer, outcome);
    loop_.post([this, writer, outcome] { decided(writer, outcome); });
  });
}

// The node reads the page itself. If it is damaged, the database gets repaired as after a write of this process.
void AttachedWriters::refuse_damaged(const WriterPtr& writer, pages::PageNo page) {
  apply_.post([this, writer, page] {
    const vfs::DatabaseParams& params = writer->database.params();
    Bytes image(params.page_size);
    const base::Status read = writer->database.committed_page(page, image);
    base::Error why = base::make_error(
        Code::kDiverged, "page " + std::to_string(page) + " of " + params.name + " does not match its hash");
    if (!read) why = read.error();
    why.message += "; nothing was written";
    loop_.post([this, writer, why] { decided(writer, {vfs::OutcomeKind::kNotApplied, {}, why}); });
  });
}

base::Status AttachedWriters::hold_for_commits_in_doubt(const std::string& data_dir) {
  HQL_ASSIGN(names, databases_in_doubt(data_dir));
  for (const std::string& name : names) {
    const auto database = images_.find(name);
    if (database == nullptr) continue;  // the node does not use the files that the process has open
    const auto writer = std::make_shared<Writer>(0, database);
    writer->old = std::make_unique<Writer::OldLibrary>();
    held_[name] = writer;
    base::Status held = database->attach(*writer);
    if (held) held = database->lock_writer_after(*writer, {}, node_.now());
    if (!held)
      return base::make_error(Code::kOwned, "another process still commits to " + name + " (" + held.error().message +
                                                "); start again when its commit has failed");
    writer->state = Writer::State::kLocked;
  }
  if (!held_.empty()) loop_.post([this, data_dir] { watch_held(data_dir); });
  return {};
}

void AttachedWriters::watch_held(const std::string& data_dir) {
  if (stopped_) return;
  std::erase_if(held_, [&](const auto& held) {
    if (is_marked(data_dir, in_doubt(held.first))) return false;
    release(*held.second);
    return true;
  });
  if (!held_.empty()) loop_.post_at(node_.now() + kLookAtHeld, [this, data_dir] { watch_held(data_dir); });
}

// The line takes over WRITER, and the transaction goes on as if this owner had proposed it.
void AttachedWriters::resume(std::uint64_t line, const rpc::Call& call, Answered done) {
  auto commit = rpc::decode_attached_commit(call.request);
  if (!commit) return done(commit.error());
  const auto held = held_.extract(call.text);
  if (held.empty())
    return done(base::make_error(Code::kUnknownOutcome, "the next owner of the node did not keep the transaction"));
  const WriterPtr writer = held.mapped();
  ended(line);
  writer->line = line;
  writers_[line] = writer;
  const pages::TxHeader& header = commit->tx.header;
  const vfs::CommittedState state = writer->database.committed_state();
  if (header.db != writer->database.params().id || header.parent != state.last || header.digest_before != state.digest)
    return done(base::make_error(Code::kUnknownOutcome, "the next owner recovered the database to another log entry"));
  for (const vfs::ChangedPage& page : commit->changed) writer->old->changed.emplace_back(page.page, page.after);
  writer->old->size_after = header.size_after;
  writer->old->digest_after = writer->database.digest_with(writer->old->changed, header.size_after);
  writer->committing = true;
  writer->old->answer = std::move(done);
  look_for_outcome(writer, std::make_shared<Doubt>(Doubt{header, deadline_in(node_, call.timeout_ms)}));
}

// R7. Only one transaction on a parent takes effect (R6), and that one waits for WRITER, which this writer has.
void AttachedWriters::look_for_outcome(const WriterPtr& writer, const std::shared_ptr<Doubt>& doubt) {
  if (stopped_) return;
  const pages::TxHeader& proposed = doubt->proposed;
  const auto lost = [&](const std::string& how) {
    return base::make_error(Code::kLeaseLost, "database " + writer->database.params().name +
                                                  ": the owner of the node ended during the commit" + how +
                                                  "; it was not applied, run the transaction again");
  };
  if (const auto next = writer->database.next_transaction()) {
    const bool own = next->header.lease_term == proposed.lease_term && next->header.lease == proposed.lease &&
                     next->header.digest_after == writer->old->digest_after;
    if (own) return decided(writer, {vfs::OutcomeKind::kCommitted, next->id, {}});
    return decided(writer, {vfs::OutcomeKind::kNotApplied, {}, lost(", and another transaction came first")});
  }
  if (doubt->last_at_grant == proposed.parent) return decided(writer, {vfs::OutcomeKind::kAbsent, {}, lost("")});
  if (writer->gone || node_.now() >= doubt->deadline)
    return decided(writer, {vfs::OutcomeKind::kUnknown,
                            {},
                            base::make_error(Code::kUnknownOutcome,
                                             "the owner of the node ended during the commit, and the log did not "
                                             "decide in time; the transaction may still be committed")});
  if (!doubt->asking && !doubt->last_at_grant) fence_off(writer, doubt);
  loop_.post_at(node_.now() + kLookAgain, [this, writer, doubt] { look_for_outcome(writer, doubt); });
}

// The former owner's proposal may still be on its way to the leader. A new lease ends that.
void AttachedWriters::fence_off(const WriterPtr& writer, const std::shared_ptr<Doubt>& doubt) {
  doubt->asking = true;
  const base::DatabaseId db = writer->database.params().id;
  node_.acquire_lease(db, [this, db, doubt](const Result<vfs::Grant>& grant) {
    loop_.post([this, db, doubt, grant] {
      doubt->asking = false;
      if (stopped_ || !grant) return;
      doubt->last_at_grant = grant->apply_through;
      node_.release_lease(db, grant->lease, false);
    });
  });
}

void AttachedWriters::decided(const WriterPtr& writer, const vfs::Outcome& outcome) {
  if (stopped_) return;
  static_cast<void>(HQL_FAULT_POINT("attached.outcome"));
  writer->committing = false;
  if (outcome.kind == vfs::OutcomeKind::kCommitted) {
    writer->database.commit_allowed(*writer, outcome.id, writer->old->digest_after, writer->old->size_after,
                                    std::move(writer->old->changed));
    writer->old->committed = outcome.id;
    writer->chain.reset();
  }
  writer->old->changed.clear();
  const Answered answer = std::exchange(writer->old->answer, nullptr);
  if (writer->gone) return release(*writer);  // the applier publishes what was committed
  acknowledge(outcome, answer);
}

}  // namespace server
