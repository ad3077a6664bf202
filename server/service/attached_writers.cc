// Write transactions of attached processes.
#include "server/service/attached_writers.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "base/fault.h"
#include "server/lease_page.h"
#include "server/mark.h"
#include "server/rpc/attached_call.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

// Somebody else has WRITER or the lease: look again after this time.
constexpr Micros kLookAgain = base::kMillisecond;
// So often is checked whether the process of a commit in doubt still waits.
constexpr Micros kLookAtHeld = 20 * base::kMillisecond;

base::Error no_write() {
  return base::make_error(Code::kLeaseLost,
                          "the owner of the node knows of no open write transaction on this connection; it was not "
                          "applied, run it again");
}

base::Error busy(const vfs::Database& database) {
  return base::make_error(Code::kBusy, "another transaction writes to " + database.params().name);
}

}  // namespace

// The name of a line in the queue of its database is the address of its place. A writer keeps it until its end.
struct AttachedWriters::Place {
  std::shared_ptr<vfs::WriterQueue> queue;
};

// A commit that was sent to the former owner. Shared by the steps of the search and the answer about the lease.
struct AttachedWriters::Doubt {
  pages::TxHeader proposed;
  Micros deadline = 0;
  bool asking = false;  // for the lease
  // The last transaction of the database when the leader granted a later lease. It takes no proposal of an earlier lease from then on.
  std::optional<base::LogId> last_at_grant;
};

class AttachedWriters::Writer final : public vfs::Connection {
 public:
  Writer(std::uint64_t of_line, vfs::Database& of, std::shared_ptr<Place> at)
      : line(of_line), database(of), place(std::move(at)) {}
  void doom(const base::Error& reason) override {
    const base::MutexLock lock(mutex_);
    if (!doomed_) doomed_ = reason;
  }
  bool is_executor() const override { return false; }
  bool is_committing() const override { return committing.load(); }
  bool others_wait() override { return place->queue->is_waited_for(); }
  const char* kind() const override { return "attached process"; }
  std::optional<base::Error> doomed() {
    const base::MutexLock lock(mutex_);
    return doomed_;
  }

  std::uint64_t line;  // 0: it is held for a commit in doubt
  vfs::Database& database;
  const std::shared_ptr<Place> place;
  vfs::Grant grant;
  base::LogId committed;
  std::optional<pages::TxAbort> chain;  // what ends the parts that it has sent (R15)
  std::atomic<bool> heard{false};       // the node has answered about the lease
  unsigned rounds = 0;                  // of take_turn()
  bool in_turn = false;                 // the others of the queue wait until it ends
  bool locked = false;                  // it has WRITER
  bool gone = false;                    // the line was closed
  std::atomic<bool> committing{false};
  std::uint64_t digest_after = 0;  // of the commit that is under way
  pages::PageNo size_after = 0;
  std::vector<std::pair<pages::PageNo, std::uint64_t>> changed;
  Answered answer;

 private:
  base::Mutex mutex_;
  std::optional<base::Error> doomed_ GUARDED_BY(mutex_);
};

void AttachedWriters::serve(std::uint64_t line, rpc::Call call, Answered done) {
  const auto found = writers_.find(line);
  const WriterPtr writer = found == writers_.end() ? nullptr : found->second;
  const Micros deadline = deadline_in(node_, call.timeout_ms);
  switch (call.op) {
    case rpc::Op::kDatabase: {
      if (vfs::Database* const database = images_.find(call.text))
        return done(rpc::encode(vfs::AttachedDatabaseInfo{database->params().id, database->params().page_size}));
      return done(base::make_error(Code::kNotFound, "no database \"" + call.text + "\"; hql_databases lists them"));
    }
    case rpc::Op::kCreateDatabase: {
      auto create = pages::decode_create(call.request);
      if (!create) return done(create.error());
      return node_.create_database(std::move(*create), deadline, [done](const Result<base::DatabaseId>& id) {
        if (!id) return done(id.error());
        done(rpc::encode_number(id->value));
      });
    }
    case rpc::Op::kCheckpoint: {
      vfs::Database* const database = images_.find(call.text);
      if (database == nullptr) return done(base::make_error(Code::kNotFound, "no database \"" + call.text + "\""));
      return maintenance_.post([this, database, done] {
        database->checkpoint(
            [this, done](const base::Status& status) { loop_.post([done, status] { plain(done)(status); }); });
      });
    }
    case rpc::Op::kBeginWrite:
      return when_open(line, std::move(call), done, &AttachedWriters::begin);
    case rpc::Op::kExpectWrite:
      if (call.text.empty()) return catch_up(base::DatabaseId(call.number), std::move(done));
      return when_open(line, std::move(call), done, &AttachedWriters::expect);
    case rpc::Op::kResumeCommit:
      return resume(line, call, std::move(done));
    case rpc::Op::kEndWrite:
      leave_queue(line);
      end(line);
      return done(Bytes());
    default:
      break;
  }
  if (writer == nullptr || !writer->locked || writer->committing) return done(no_write());
  if (call.op == rpc::Op::kAbortChain) {
    if (const auto chain = pages::decode_tx_abort(call.request)) node_.abort_chain(*chain);
    writer->chain.reset();
    return done(Bytes());
  }
  if (const auto doomed = writer->doomed()) return done(*doomed);
  switch (call.op) {
    case rpc::Op::kRenewLease:
      return renew(writer, call, std::move(done));
    case rpc::Op::kNewWal: {
      const std::uint64_t salts = call.number;
      // Not on the maintenance lane: there a checkpoint may be waiting for WRITER, which this transaction has.
      return apply_.post([this, writer, salts, done] {
        const base::Status recorded =
            writer->database.wal_restarted(static_cast<std::uint32_t>(salts >> 32), static_cast<std::uint32_t>(salts));
        loop_.post([done, recorded] { plain(done)(recorded); });
      });
    }
    case rpc::Op::kNewOrigin:
      return done(rpc::encode(node_.new_origin(writer->database.params().id)));
    case rpc::Op::kPart: {
      auto part = pages::decode_tx_part(call.request);
      if (!part) return done(part.error());
      writer->chain = {part->db, part->origin, part->lease_term, part->lease};
      return node_.submit_part(std::move(*part), deadline, plain(std::move(done)));
    }
    case rpc::Op::kCommit:
      return commit(writer, call, std::move(done));
    default:
      return done(base::make_error(Code::kProtocol, "an operation that is none of a write transaction"));
  }
}

// The files of a database are opened on a lane that may wait. Its line may be closed before that is done.
void AttachedWriters::when_open(std::uint64_t line, rpc::Call call, const Answered& done, Begin what) {
  vfs::Database* const database = images_.find(call.text);
  if (database == nullptr || database->is_open()) return (this->*what)(line, call, done);
  waking_.insert(line);
  apply_.post([this, database, line, call = std::move(call), done, what] {
    const base::Status awake = database->wake();
    loop_.post([this, line, call, done, what, awake] {
      if (stopped_ || waking_.erase(line) == 0) return;
      if (!awake) return done(awake.error());
      (this->*what)(line, call, done);
    });
  });
}

void AttachedWriters::begin(std::uint64_t line, const rpc::Call& call, const Answered& done) {
  end(line);  // what is left of a transaction whose end was lost
  // Who wants to write hears at once that it is busy, and then comes with kExpectWrite: that waits, because nothing was read yet. SQLite's busy
  // handler counts what it was going to wait, so that answer may not come earlier.
  const bool only_reads = call.op == rpc::Op::kExpectWrite;
  const Micros busy_at = only_reads ? deadline_in(node_, call.wait_ms) : node_.now();
  const auto later = [this, busy_at, &done](const base::Error& why) {
    loop_.post_at(busy_at, [done, why] { done(why); });
  };
  if (finishing_)
    return later(base::make_error(Code::kBusy, "the node is stopping; the next one will take this write"));
  vfs::Database* const database = images_.find(call.text);
  if (database == nullptr || database->params().id.value != call.number)
    return done(base::make_error(Code::kDropped, "database " + call.text + " was dropped; open it again"));
  std::shared_ptr<Place>& place = places_[line];
  if (place == nullptr || place->queue != database->queue()) place = std::make_shared<Place>(Place{database->queue()});
  const auto writer = std::make_shared<Writer>(line, *database, place);
  if (const auto attached = database->attach_open(*writer); !attached)
    return attached.error().code == Code::kBusy ? later(attached.error()) : done(attached.error());
  writers_[line] = writer;
  take_turn(writer, busy_at, std::min(deadline_in(node_, call.wait_ms), node_.now() + node_.commit_timeout()), done);
}

void AttachedWriters::take_turn(const WriterPtr& writer, Micros busy_at, Micros deadline, const Answered& done) {
  if (stopped_ || writer->gone) return;
  const auto again = [this, writer, busy_at, deadline, done, round = ++writer->rounds] {
    if (writer->rounds == round) take_turn(writer, busy_at, deadline, done);
  };
  std::function<void()> turn;
  if (node_.now() < busy_at) turn = [this, again] { loop_.post(again); };
  const Micros wait = writer->place->queue->may_ask_in_line(writer->place.get(), std::move(turn));
  if (wait != 0) return wait_for_others(writer, std::min(busy_at, node_.now() + wait), busy_at, again, done);
  writer->in_turn = true;
  take_lease(writer, busy_at, deadline, done);
}

void AttachedWriters::wait_for_others(const WriterPtr& writer, Micros at, Micros busy_at, std::function<void()> again,
                                      const Answered& done) {
  if (node_.now() < busy_at) return loop_.post_at(at, std::move(again));
  end(writer->line);
  done(busy(writer->database));
}

void AttachedWriters::take_lease(const WriterPtr& writer, Micros busy_at, Micros deadline, const Answered& done) {
  writer->heard = false;
  node_.acquire_lease(
      writer->database.params().id, [this, writer, busy_at, deadline, done](const Result<vfs::Grant>& grant) {
        writer->heard = true;
        loop_.post([this, writer, busy_at, deadline, done, grant] {
          if (stopped_) return;
          if (grant) writer->grant = *grant;
          if (writer->gone) return release(*writer);
          if (grant) return lock(writer, deadline, done);
          if (grant.error().code == Code::kBusy) {
            writer->place->queue->got_nothing(writer->place.get());
            writer->in_turn = false;
            const auto again = [this, writer, busy_at, deadline, done] { take_turn(writer, busy_at, deadline, done); };
            return wait_for_others(writer, std::min(busy_at, node_.now() + kLookAgain), busy_at, again, done);
          }
          end(writer->line);
          done(grant.error());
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

void AttachedWriters::catch_up(base::DatabaseId db, Answered done) {
  if (!std::exchange(lease_page_made_, true)) {
    if (const auto page = create_lease_page(node_.config().data_dir)) {
      node_.share_lease_page(*page);
    } else {
      node_.note("disk", page.error().message + "; attached processes ask this one before each transaction");
    }
  }
  node_.when_current(db, [done = std::move(done)] { done(rpc::encode_number(0)); });
}

void AttachedWriters::leave_queue(std::uint64_t line) {
  if (const auto found = places_.find(line); found != places_.end()) found->second->queue->forget(found->second.get());
}

// A transaction that is open in this process may have WRITER, and the applier needs it for every foreign one.
void AttachedWriters::lock(const WriterPtr& writer, Micros deadline, const Answered& done) {
  if (stopped_) return;
  if (writer->gone) return release(*writer);
  const auto locked = writer->database.lock_writer_after(*writer, writer->grant.apply_through, node_.now());
  if (locked) {
    writer->locked = true;
    writer->place->queue->took(writer->place.get(), {});
    return done(rpc::encode(vfs::WriteBegun{writer->grant, writer->database.committed_state()}));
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
                          done(rpc::encode(vfs::WriteBegun{*grant, writer->database.committed_state()}));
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
    if (held) held = database->try_lock_writer(*writer);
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

void AttachedWriters::end(std::uint64_t line) {
  const auto found = writers_.find(line);
  if (found == writers_.end()) return;
  const WriterPtr writer = found->second;
  writers_.erase(found);
  writer->gone = true;
  if (!writer->committing) release(*writer);
}

void AttachedWriters::release(Writer& writer) {
  // Its process was killed in the middle of a large transaction. An open chain would keep the log from being shortened.
  if (writer.chain) node_.abort_chain(*std::exchange(writer.chain, std::nullopt));
  writer.database.detach(writer);  // releases WRITER too
  writer.locked = false;
  if (writer.grant.lease)
    node_.release_lease(writer.database.params().id, writer.grant.lease, writer.committed != base::LogId{});
  writer.grant = {};
  if (std::exchange(writer.in_turn, false)) writer.place->queue->released(writer.place.get());
}

void AttachedWriters::ended(std::uint64_t line) {
  waking_.erase(line);
  leave_queue(line);
  places_.erase(line);
  end(line);
}

void AttachedWriters::finish(Micros deadline, std::function<void()> done) {
  finishing_ = true;
  if (writers_.empty() || node_.now() >= deadline) return done();
  loop_.post_at(node_.now() + kLookAgain, [this, deadline, done = std::move(done)] { finish(deadline, done); });
}

void AttachedWriters::stop() {
  stopped_ = true;
  for (const auto& [name, writer] : held_) writer->place->queue->forget(writer->place.get());
  for (const auto& [line, place] : places_) place->queue->forget(place.get());  // it would tell a turn to what is gone
}

}  // namespace server
