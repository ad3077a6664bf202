// Write transactions of attached processes whose library is older than private WALs (ARCHITECTURE 9). Such a process holds
// WRITER, writes the -wal itself, and publishes its transaction after the outcome.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/fault.h"
#include "server/mark.h"
#include "server/rpc/attached_call.h"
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

void AttachedWriters::take_lease(const WriterPtr& writer, Micros busy_at, Micros deadline, const Answered& done) {
  writer->heard = false;
  node_.acquire_lease(writer->database.params().id,
                      [this, writer, busy_at, deadline, done](const Result<vfs::Grant>& grant) {
                        writer->heard = true;
                        loop_.post([this, writer, busy_at, deadline, done, grant] {
                          if (stopped_) return;
                          if (grant) writer->grant = *grant;
                          if (writer->gone) return release(*writer);
                          if (grant) return lock(writer, deadline, done);
                          refuse_turn(writer, grant.error(), busy_at, deadline, done);
                        });
                      });
  if (writer->heard) return;
  // Without a leader the lease can take longer than the caller waits.
  loop_.post_at(deadline, [this, waits = std::weak_ptr(writer), done] {
    const WriterPtr late = waits.lock();
    if (stopped_ || late == nullptr || late->gone || late->locked || late->grant.lease) return;
    end(late->line);
    done(base::make_error(Code::kNoQuorum, "database " + late->database.params().name +
                                               ": no answer about the write lease in time; nothing was written"));
  });
}

// Takes WRITER and gives it back: then the files here have all that was committed before, and the node keeps the lease for a moment
// (Leases::kRetry). From then on WRITER is reserved for the line (WriterQueue).
void AttachedWriters::expect(std::uint64_t line, const rpc::Call& call, const Answered& done) {
  begin(line, call, [this, line, done](const Result<Bytes>& begun) {
    if (const auto found = writers_.find(line); begun && found != writers_.end()) {
      const std::shared_ptr<Place> place = found->second->place;
      place->queue->reserve_for(place.get(), {});
      end(line);  // may give the lease to the next one at once, who then finds the reservation
    }
    done(rpc::encode_number(begun ? 1 : 0));  // who was too late keeps its place: it will come again
  });
}

// A transaction that is open in this process may have WRITER, and the applier needs it for every foreign one.
void AttachedWriters::lock(const WriterPtr& writer, Micros deadline, const Answered& done) {
  if (stopped_) return;
  if (writer->gone) return release(*writer);
  const auto locked = writer->database.lock_writer_after(*writer, writer->grant.apply_through, node_.now());
  if (locked) {
    writer->locked = true;
    writer->place->queue->took(writer->place.get(), {});
    return done(rpc::encode(rpc::WriteBegun{writer->grant, writer->database.committed_state()}));
  }
  base::Error why = locked.error();
  if (why.code == Code::kTimeout) {
    const base::Status useful = node_.can_publish();
    if (useful && node_.now() < deadline)
      return loop_.post_at(node_.now() + kLookAgain, [this, writer, deadline, done] { lock(writer, deadline, done); });
    why = useful ? busy(writer->database) : useful.error();
  }
  end(writer->line);
  done(why);
}

void AttachedWriters::renew(const WriterPtr& writer, const rpc::Call&, Answered done) {
  if (writer->grant.lease) node_.release_lease(writer->database.params().id, writer->grant.lease, false);
  writer->grant = {};
  node_.acquire_lease(writer->database.params().id,
                      [this, writer, done = std::move(done)](const Result<vfs::Grant>& grant) {
                        loop_.post([this, writer, done, grant] {
                          if (stopped_) return;
                          if (!grant) return done(grant.error());
                          writer->grant = *grant;
                          if (writer->gone) return release(*writer);
                          done(rpc::encode(rpc::WriteBegun{*grant, writer->database.committed_state()}));
                        });
                      });
}

void AttachedWriters::commit(const WriterPtr& writer, const rpc::Call& call, Answered done) {
  auto commit = rpc::decode_attached_commit(call.request);
  if (!commit) return done(commit.error());
  vfs::Database& database = writer->database;
  writer->committing = true;
  writer->answer = std::move(done);
  for (const vfs::ChangedPage& page : commit->changed) {
    // R11: a patch that was made on other bytes would give other pages on the other nodes.
    if (page.before != 0 && page.before != database.page_hash(page.page)) return refuse_damaged(writer, page.page);
    writer->changed.emplace_back(page.page, page.after);
  }
  vfs::Submission submission;
  submission.tx = std::move(commit->tx);
  submission.deadline = deadline_in(node_, call.timeout_ms);
  pages::TxHeader& header = submission.tx.header;
  header.db = database.params().id;
  header.page_size = database.params().page_size;
  const vfs::CommittedState state = database.committed_state();
  writer->size_after = header.size_after;
  writer->digest_after = database.digest_with(writer->changed, header.size_after);
  header.parent = state.last;
  header.digest_before = state.digest;
  header.digest_after = writer->digest_after;
  header.lease_term = writer->grant.term;
  header.lease = writer->grant.lease;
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
    vfs::Database* const database = images_.find(name);
    if (database == nullptr) continue;  // the node does not use the files that the process has open
    const auto writer = std::make_shared<Writer>(0, *database, std::make_shared<Place>(Place{database->queue()}));
    held_[name] = writer;
    base::Status held = database->attach(*writer);
    if (held) held = database->lock_writer_after(*writer, {}, node_.now());
    if (!held)
      return base::make_error(Code::kOwned, "another process still commits to " + name + " (" + held.error().message +
                                                "); start again when its commit has failed");
    writer->locked = writer->in_turn = true;
    writer->place->queue->took(writer->place.get(), {});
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
  places_[line] = writer->place;
  const pages::TxHeader& header = commit->tx.header;
  const vfs::CommittedState state = writer->database.committed_state();
  if (header.db != writer->database.params().id || header.parent != state.last || header.digest_before != state.digest)
    return done(base::make_error(Code::kUnknownOutcome, "the next owner recovered the database to another log entry"));
  for (const vfs::ChangedPage& page : commit->changed) writer->changed.emplace_back(page.page, page.after);
  writer->size_after = header.size_after;
  writer->digest_after = writer->database.digest_with(writer->changed, header.size_after);
  writer->committing = true;
  writer->answer = std::move(done);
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
                     next->header.digest_after == writer->digest_after;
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
    writer->database.commit_allowed(*writer, outcome.id, writer->digest_after, writer->size_after,
                                    std::move(writer->changed));
    writer->committed = outcome.id;
    writer->chain.reset();
  }
  writer->changed.clear();
  const Answered answer = std::exchange(writer->answer, nullptr);
  if (writer->gone) return release(*writer);  // the applier publishes what was committed
  answer(rpc::encode(outcome));
}

}  // namespace server
