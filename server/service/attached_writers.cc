// Write transactions of attached processes.
#include "server/service/attached_writers.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/fault.h"
#include "client/rpc/attached_call.h"
#include "server/service/attached_writer.h"
#include "server/service/find_commit.h"
#include "vfs/activity/board.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

// A process that takes longer for the next part of its commit may be stopped.
constexpr Micros kNextPartWithin = 2 * base::kSecond;

// Its library ends the wait itself, and asks again after an early refusal (vfs::LockWait::extend).
bool spends_busy_timeout(const vfs::LockRequest& request) {
  return !request.reserves && request.patience > base::kSecond;
}

// Whether the patches were made on the committed images of these pages (R11).
Result<Bytes> check_pages(vfs::Database& database, base::ByteView list) {
  base::Reader in(list);
  HQL_ASSIGN(changed, rpc::read_changed(in));
  const auto is_right = [&](const vfs::ChangedPage& page) { return page.before == database.page_hash(page.page); };
  return rpc::encode_number(in.at_end() && std::all_of(changed.begin(), changed.end(), is_right) ? 1 : 0);
}

base::Error left_to_next_node() {
  return base::make_error(Code::kBusy, "the node is stopping; the next one will take this write");
}

}  // namespace

std::shared_ptr<vfs::Database> find_usable(node::Node& node, vfs::Images& images, const std::string& name) {
  const auto database = images.find(name);
  return database != nullptr && node.may_open(name, database->params().id) ? database : nullptr;
}

void AttachedWriters::serve(std::uint64_t line, rpc::Call call, Answered done) {
  const auto found = writers_.find(line);
  const WriterPtr writer = found == writers_.end() ? nullptr : found->second;
  const Micros deadline = deadline_in(node_, call.timeout_ms);
  switch (call.op) {
    case rpc::Op::kDatabase: {
      if (const auto database = find_usable(node_, images_, call.text))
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
    case rpc::Op::kCheckpoint:
    case rpc::Op::kTruncateWal:
      return checkpoint(call, done);
    case rpc::Op::kBeginWrite:
      return when_open(line, std::move(call), done, &AttachedWriters::begin);
    case rpc::Op::kExpectWrite:
      if (call.text.empty()) return catch_up(base::DatabaseId(call.number), std::move(done));
      return when_open(line, std::move(call), done, &AttachedWriters::expect);
    case rpc::Op::kResumeCommit:
      return resume(line, call, std::move(done));
    case rpc::Op::kTakeTurn:
      if (HQL_FAULT_POINT("attached.take_turn"))  // as an owner without a pipeline answers
        return done(base::make_error(Code::kProtocol, "an unknown operation"));
      return when_open(line, std::move(call), done, &AttachedWriters::lock);
    case rpc::Op::kTip:
    case rpc::Op::kAwaitGroup:
      return look(call, done);
    case rpc::Op::kJoinGroup:
      return join(writer, call, done);
    case rpc::Op::kFindCommit: {
      const auto lost = rpc::decode_lost_commit(call.request);
      if (!lost) return done(lost.error());
      return find_commit(node_, *lost, [this, done](const vfs::Outcome& outcome) { acknowledge(outcome, done); });
    }
    case rpc::Op::kEndWrite:
      return end_write(line, writer, done);
    default:
      break;
  }
  if (writer == nullptr || writer->state != Writer::State::kLocked || writer->committing) return done(no_write());
  if (call.op == rpc::Op::kAbortChain) {
    // Not the chain that the call names: if no part was taken, the library may have no origin for it.
    if (writer->chain) node_.abort_chain(*std::exchange(writer->chain, std::nullopt));
    return done(Bytes());
  }
  if (const auto doomed = writer->doomed()) return done(*doomed);
  if (call.op == rpc::Op::kNewOrigin) return done(rpc::encode(node_.new_origin(writer->database.params().id)));
  if (call.op == rpc::Op::kCheckPages) {
    writer->next_part_by = node_.now() + kNextPartWithin;
    return done(check_pages(writer->database, call.request));
  }
  if (call.op != rpc::Op::kPart)
    return writer->old ? serve_old_library(writer, call, std::move(done)) : done(no_write());
  auto part = pages::decode_tx_part(call.request);
  if (!part) return done(part.error());
  writer->chain = {part->db, part->origin, part->lease_term, part->lease};
  writer->next_part_by = deadline;
  node_.submit_part(std::move(*part), deadline,
                    [this, writer, answer = plain(std::move(done))](const base::Status& status) {
                      writer->next_part_by = node_.now() + kNextPartWithin;
                      answer(status);
                    });
}

// R24, for the commits that no pipeline answers.
void AttachedWriters::acknowledge(const vfs::Outcome& outcome, const Answered& done) {
  const auto answer = [outcome, done] { done(rpc::encode(outcome)); };
  if (outcome.kind != vfs::OutcomeKind::kCommitted || node_.is_visible(outcome.id.index)) return answer();
  node_.when_visible(outcome.id.index, answer);
}

void AttachedWriters::checkpoint(const rpc::Call& call, const Answered& done) {
  const auto database = images_.find(call.text);
  if (database == nullptr) return done(base::make_error(Code::kNotFound, "no database \"" + call.text + "\""));
  database->ask_checkpoint(
      call.op == rpc::Op::kTruncateWal ? vfs::CheckpointMode::kTruncate : vfs::CheckpointMode::kPassive,
      [this, done](const base::Status& status) { loop_.post([done, status] { plain(done)(status); }); });
}

// The files of a database are opened on a lane that may wait. Its line may be closed before that is done.
void AttachedWriters::when_open(std::uint64_t line, rpc::Call call, const Answered& done, Begin what) {
  const auto database = images_.find(call.text);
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

// A line with a reservation keeps its writer, by which the write lock knows it. So does a chain that has lost its lease.
Result<AttachedWriters::WriterPtr> AttachedWriters::writer_for(std::uint64_t line, const rpc::Call& call) {
  const base::DatabaseId db(call.number);
  const auto database = find_usable(node_, images_, call.text);
  const auto found = writers_.find(line);
  if (found != writers_.end() && &found->second->database == database.get() && !finishing_) {
    Writer& known = *found->second;
    const bool resends =
        known.state == Writer::State::kLocked && !known.committing && !known.old && !known.chain && !known.doomed();
    if (resends) waits_since_[line] = vfs::LockRequest::kBeforeAll;
    if (resends || known.state == Writer::State::kReserved) return found->second;
  }
  end(line);  // what is left of a transaction whose end was lost
  if (finishing_) return left_to_next_node();
  if (database == nullptr || database->params().id != db) {
    // The id of a database is the index of its creation.
    if (node_.database_id(call.text) == db || node_.applied().value < db.value)
      return base::make_error(Code::kBusy, "database " + call.text + " is being copied to this node, or awaits repair");
    return base::make_error(Code::kDropped, "database " + call.text + " was dropped; open it again");
  }
  const auto writer = std::make_shared<Writer>(line, database);
  HQL_TRY(database->attach_open(*writer));
  return writers_[line] = writer;
}

void AttachedWriters::ask_lock(std::uint64_t line, const rpc::Call& call, vfs::LockRequest request,
                               const Answered& refused, std::function<void(const WriterPtr&, vfs::Tip)> granted) {
  dismiss(line, base::make_error(Code::kBusy, "a later request has replaced this one"));
  const auto found = writer_for(line, call);
  if (!found) {
    if (found.error().code != Code::kBusy) return refused(found.error());
    // The library counts its patience as time that it has waited.
    const Micros pause = spends_busy_timeout(request) ? vfs::kStall : request.patience;
    return loop_.post_at(node_.now() + pause, [refused, why = found.error()] { refused(why); });
  }
  const WriterPtr& writer = *found;
  CHECK(!writer->gone);
  CHECK(!writer->committing);
  writer->state = Writer::State::kAsking;
  if (const auto since = waits_since_.extract(line)) request.since = since.mapped();
  if (request.since == 0) request.since = node_.now();
  writer->request = request;
  writer->refused = refused;
  const auto answered = [this, writer, granted = std::move(granted)](Result<vfs::Tip>& tip) {
    if (stopped_ || writer->gone) return;
    if (!tip) {
      base::Error why = tip.error();
      if (why.code == Code::kBusy) why.message += board_.holder_of(writer->database.params().name);
      return dismiss(writer->line, why);
    }
    writer->state = writer->request.reserves ? Writer::State::kReserved : Writer::State::kLocked;
    writer->refused = nullptr;
    granted(writer, std::move(*tip));
  };
  writer->database.ask_lock(*writer, request, [this, answered](Result<vfs::Tip> tip) {
    if (loop_.is_current()) return answered(tip);
    loop_.post_and_help([answered, tip = std::move(tip)]() mutable { answered(tip); });
  });
}

// Refuses the request that the line has in the queue, if any. Its next request gets the same place.
void AttachedWriters::dismiss(std::uint64_t line, const base::Error& why) {
  const auto found = writers_.find(line);
  if (found == writers_.end() || !found->second->refused) return;
  const Answered refused = std::exchange(found->second->refused, nullptr);
  if (!found->second->request.reserves) waits_since_[line] = found->second->request.since;
  end(line);
  loop_.post([refused, why] { refused(why); });  // an answer that fails ends the line, which the caller may still use
}

void AttachedWriters::lock(std::uint64_t line, const rpc::Call& call, const Answered& done) {
  auto request = rpc::decode_lock_request(call.request);
  if (!request) return done(request.error());
  request->patience = call.wait_ms * base::kMillisecond;
  request->deadline = deadline_in(node_, std::max(call.timeout_ms, call.wait_ms));
  ask_lock(line, call, *request, done, [this, done](const WriterPtr& writer, vfs::Tip tip) {
    writer->ticket = node_.new_origin(writer->database.params().id);
    done(rpc::encode(rpc::Turn{writer->ticket, std::move(tip)}));
  });
}

void AttachedWriters::on_loop(base::Task task) {
  if (loop_.is_current()) return task();
  loop_.post_and_help(std::move(task));
}

// These need no lock: a cursor may outlive it.
void AttachedWriters::look(const rpc::Call& call, const Answered& done) {
  const auto database = images_.find(call.text);
  if (database == nullptr) return done(base::make_error(Code::kDropped, "database " + call.text + " was dropped"));
  if (call.op == rpc::Op::kTip) {
    auto tip = database->current_tip();
    return tip ? done(rpc::encode(rpc::Turn{{}, std::move(*tip)})) : done(tip.error());
  }
  const auto answer = [once = std::make_shared<Answered>(done)](bool committed) {
    if (*once) std::exchange(*once, nullptr)(rpc::encode_number(committed ? 1 : 0));
  };
  // Every group has an outcome by its own deadline.
  if (call.timeout_ms * base::kMillisecond < node_.commit_timeout())
    loop_.post_at(deadline_in(node_, call.timeout_ms), [answer] { answer(false); });
  database->watch_group(call.number,
                        [this, answer](bool committed) { on_loop([answer, committed] { answer(committed); }); });
}

void AttachedWriters::join(const WriterPtr& writer, const rpc::Call& call, const Answered& done) {
  if (writer == nullptr || writer->old || writer->state != Writer::State::kLocked || writer->committing)
    return done(no_write());
  auto change = rpc::decode_change(call.request);
  if (const auto doomed = writer->doomed(); doomed || !change) {
    end(writer->line);
    return done(doomed ? *doomed : change.error());
  }
  change->deadline = deadline_in(node_, call.timeout_ms);
  change->tx.requests.push_back({writer->ticket, {}});
  writer->committing = true;
  static_cast<void>(HQL_FAULT_POINT("attached.commit"));
  writer->database.join_group(*writer, std::move(*change), [this, writer, done](vfs::Commit commit) {
    on_loop([this, writer, done, commit = std::move(commit)] {
      if (stopped_) return;
      static_cast<void>(HQL_FAULT_POINT("attached.outcome"));
      CHECK(writer->committing);
      CHECK(writer->state == Writer::State::kLocked);
      writer->committing = false;
      if (commit.outcome.kind == vfs::OutcomeKind::kCommitted) writer->chain.reset();
      if (writer->gone) return release(*writer);
      if (commit.outcome.kind == vfs::OutcomeKind::kAbsent) waits_since_[writer->line] = vfs::LockRequest::kBeforeAll;
      done(rpc::encode(commit));
      if (!writer->gone) end(writer->line);
    });
  });
}

// For a library that does not know kFreshen.
void AttachedWriters::catch_up(base::DatabaseId db, Answered done) {
  const auto next = node_.databases(base::DatabaseId(db.value - 1), 1);
  if (next.empty() || next.front().id != db) return done(rpc::encode_number(0));
  node_.freshen(next.front().name, {}, node_.now() + node_.commit_timeout(),
                [done = std::move(done)](const base::Status&) { done(rpc::encode_number(0)); });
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
  if (writer.old) release_own_lease(writer);
  writer.database.detach(writer);  // releases its lock too
}

void AttachedWriters::ended(std::uint64_t line) {
  waking_.erase(line);
  waits_since_.erase(line);
  end(line);
}

void AttachedWriters::finish(Micros deadline, std::function<void()> done) {
  finishing_ = true;
  std::vector<std::uint64_t> patient;
  for (const auto& [line, writer] : writers_)
    if (spends_busy_timeout(writer->request)) patient.push_back(line);
  for (const std::uint64_t line : patient) dismiss(line, left_to_next_node());
  const auto writes = [](const auto& each) { return each.second->state != Writer::State::kReserved; };
  if (std::none_of(writers_.begin(), writers_.end(), writes) || node_.now() >= deadline) return done();
  loop_.post_at(node_.now() + kLookAgain, [this, deadline, done = std::move(done)] { finish(deadline, done); });
}

}  // namespace server
