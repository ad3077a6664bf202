// Write transactions of attached processes.
#include "server/service/attached_writers.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/fault.h"
#include "server/lease_page.h"
#include "server/rpc/attached_call.h"
#include "server/service/attached_writer.h"
#include "server/service/find_commit.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;

}  // namespace

vfs::Database* find_usable(node::Node& node, vfs::Images& images, const std::string& name) {
  vfs::Database* const database = images.find(name);
  return database != nullptr && node.may_open(name, database->params().id) ? database : nullptr;
}

void AttachedWriters::serve(std::uint64_t line, rpc::Call call, Answered done) {
  const auto found = writers_.find(line);
  const WriterPtr writer = found == writers_.end() ? nullptr : found->second;
  const Micros deadline = deadline_in(node_, call.timeout_ms);
  switch (call.op) {
    case rpc::Op::kDatabase: {
      if (vfs::Database* const database = find_usable(node_, images_, call.text))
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
    case rpc::Op::kTakeTurn:
      if (HQL_FAULT_POINT("attached.take_turn"))  // as an owner without a pipeline answers
        return done(base::make_error(Code::kProtocol, "an unknown operation"));
      return when_open(line, std::move(call), done, &AttachedWriters::begin);
    case rpc::Op::kTip:
    case rpc::Op::kAwaitGroup:
      return look(call, done);
    case rpc::Op::kJoinGroup:
      return join(writer, call, done);
    case rpc::Op::kFindCommit: {
      const auto lost = rpc::decode_lost_commit(call.request);
      if (!lost) return done(lost.error());
      return find_commit(node_, *lost, [done](const vfs::Outcome& outcome) { done(rpc::encode(outcome)); });
    }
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
  if (writer->wish && call.op != rpc::Op::kNewOrigin && call.op != rpc::Op::kPart) return done(no_write());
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
  // SQLite's busy handler counts what it was going to wait, so "busy" may not come earlier. kBeginWrite has read already, and hears it at once.
  const Micros busy_at = call.op == rpc::Op::kBeginWrite ? node_.now() : deadline_in(node_, call.wait_ms);
  const auto later = [this, busy_at, &done](const base::Error& why) {
    loop_.post_at(busy_at, [done, why] { done(why); });
  };
  if (finishing_)
    return later(base::make_error(Code::kBusy, "the node is stopping; the next one will take this write"));
  const base::DatabaseId db(call.number);
  vfs::Database* const database = find_usable(node_, images_, call.text);
  if (database == nullptr || database->params().id != db) {
    // The id of a database is the index of its creation.
    if (node_.database_id(call.text) == db || node_.applied().value < db.value)
      return later(
          base::make_error(Code::kBusy, "database " + call.text + " is being copied to this node, or awaits repair"));
    return done(base::make_error(Code::kDropped, "database " + call.text + " was dropped; open it again"));
  }
  std::shared_ptr<Place>& place = places_[line];
  if (place == nullptr || place->queue != database->queue()) place = std::make_shared<Place>(Place{database->queue()});
  const auto writer = std::make_shared<Writer>(line, *database, place);
  Micros deadline = std::min(deadline_in(node_, call.wait_ms), node_.now() + node_.commit_timeout());
  if (call.op == rpc::Op::kTakeTurn) {
    const auto wish = rpc::decode_turn_wish(call.request);
    if (!wish) return done(wish.error());
    writer->wish = *wish;
    writer->wish->deadline = deadline = deadline_in(node_, call.timeout_ms);
  }
  if (const auto attached = database->attach_open(*writer); !attached)
    return attached.error().code == Code::kBusy ? later(attached.error()) : done(attached.error());
  writers_[line] = writer;
  take_turn(writer, busy_at, deadline, done);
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
  if (!writer->wish) return take_lease(writer, busy_at, deadline, done);
  writer->database.ask_turn(*writer, *writer->wish, [this, writer, busy_at, done](Result<vfs::Tip> tip) {
    on_loop([this, writer, busy_at, done, tip = std::move(tip)]() mutable {
      got_turn(writer, std::move(tip), busy_at, done);
    });
  });
}

void AttachedWriters::on_loop(base::Task task) {
  if (loop_.is_current()) return task();
  loop_.post_and_help(std::move(task));
}

void AttachedWriters::got_turn(const WriterPtr& writer, Result<vfs::Tip> tip, Micros busy_at, const Answered& done) {
  if (stopped_ || writer->gone) return;
  if (!tip) return refuse_turn(writer, tip.error(), busy_at, writer->wish->deadline, done);
  vfs::WriterQueue& queue = *writer->place->queue;
  writer->ticket = node_.new_origin(writer->database.params().id);
  done(rpc::encode(rpc::Turn{writer->ticket, std::move(*tip)}));
  if (writer->gone) return;
  if (writer->wish->only_looks) {
    queue.reserve_for(writer->place.get(), {});
    return end(writer->line);
  }
  writer->locked = true;
  queue.took(writer->place.get(), {});
}

void AttachedWriters::refuse_turn(const WriterPtr& writer, const base::Error& why, Micros busy_at, Micros deadline,
                                  const Answered& done) {
  if (why.code != Code::kBusy) {
    end(writer->line);
    return done(why);
  }
  writer->place->queue->got_nothing(writer->place.get());
  writer->in_turn = false;
  const auto again = [this, writer, busy_at, deadline, done] { take_turn(writer, busy_at, deadline, done); };
  wait_for_others(writer, std::min(busy_at, node_.now() + kLookAgain), busy_at, again, done);
}

// These need no turn: a cursor may outlive it.
void AttachedWriters::look(const rpc::Call& call, const Answered& done) {
  vfs::Database* const database = images_.find(call.text);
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
  if (writer == nullptr || !writer->wish || !writer->locked || writer->committing) return done(no_write());
  auto change = rpc::decode_change(call.request);
  if (const auto doomed = writer->doomed(); doomed || !change) {
    end(writer->line);
    return done(doomed ? *doomed : change.error());
  }
  vfs::WriterQueue& queue = *writer->place->queue;
  change->deadline = deadline_in(node_, call.timeout_ms);
  change->others_wait = change->others_wait || queue.has_sleepers();
  change->tx.requests.push_back({writer->ticket, {}});
  writer->committing = true;
  const bool alone = change->alone;
  static_cast<void>(HQL_FAULT_POINT("attached.commit"));
  writer->database.join_group(*writer, std::move(*change), [this, writer, done](vfs::Commit commit) {
    on_loop([this, writer, done, commit = std::move(commit)] {
      if (stopped_) return;
      static_cast<void>(HQL_FAULT_POINT("attached.outcome"));
      writer->committing = false;
      if (commit.outcome.kind == vfs::OutcomeKind::kCommitted) writer->chain.reset();
      if (writer->gone) return release(*writer);
      done(rpc::encode(commit));
      if (!writer->gone) end(writer->line);
    });
  });
  if (!alone && std::exchange(writer->in_turn, false)) queue.released(writer->place.get());
}

void AttachedWriters::wait_for_others(const WriterPtr& writer, Micros at, Micros busy_at, std::function<void()> again,
                                      const Answered& done) {
  if (node_.now() < busy_at) return loop_.post_at(at, std::move(again));
  end(writer->line);
  done(busy(writer->database));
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
  writer.database.detach(writer);  // ends its turn too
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
