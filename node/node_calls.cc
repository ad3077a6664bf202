// The public calls and vfs::Gate: any thread, posted to the loop lane, whose parts do the work.
#include <algorithm>
#include <optional>
#include <utility>

#include "node/node_impl.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Index;
using base::Micros;
using base::Result;
using base::Status;
using vfs::Outcome;

Outcome not_applied(base::Error error) { return {vfs::OutcomeKind::kNotApplied, {}, std::move(error)}; }

// The last entry that an answer reports as committed; nothing: it reports no write as done. An answer without an entry of its own
// may be the repeat of an earlier request, so it waits for everything that is decided.
template <class T>
std::optional<Index> reported_by(const Result<T>& answer, Index decided) {
  return answer ? std::optional(decided) : std::nullopt;
}
std::optional<Index> reported_by(const Result<ExecuteReply>& answer, Index decided) {
  // After kFenced an attached process looks for the answer of an earlier attempt (client/lost_writes.cc).
  if (!answer) return answer.error().code == Code::kFenced ? std::optional(decided) : std::nullopt;
  return answer->committed.index ? std::min(answer->committed.index, decided) : decided;
}

}  // namespace

template <class Answer>
std::function<void(Answer)> NodeImpl::acknowledging(std::function<void(Answer)> done) {
  rooms_->acknowledgements.watch();
  return [this, done = std::move(done)](Answer answer) {
    const std::optional<Index> index = reported_by(answer, rooms_->databases.ledger().at().index);
    if (!index || is_visible(*index)) return done(std::move(answer));
    rooms_->acknowledgements.when_visible(*index,
                                          [done, answer = std::move(answer)]() mutable { done(std::move(answer)); });
  };
}

void NodeImpl::when_visible(Index index, base::Task done) {
  site_.post_and_help([this, index, done = std::move(done)]() mutable {
    rooms_->acknowledgements.when_visible(index, std::move(done));
  });
}

void NodeImpl::acquire_lease(DatabaseId db, std::function<void(Result<vfs::Grant>)> done) {
  // A little earlier than the caller gives up by itself, so that it hears the reason.
  rooms_->databases.leases().acquire(db, now() + commit_timeout() / 10 * 9, std::move(done));
}

bool NodeImpl::leased_elsewhere(DatabaseId db) { return rooms_->databases.leases().is_elsewhere(db); }

bool NodeImpl::holds_lease(DatabaseId db, const vfs::Grant& grant) {
  return rooms_->databases.leases().holds(db, grant.term, grant.lease);
}

bool NodeImpl::lease_is_called_back(DatabaseId db) { return rooms_->databases.leases().is_called_back(db); }

bool NodeImpl::resume_lease(DatabaseId db, base::LeaseId lease) { return rooms_->databases.leases().resume(db, lease); }

void NodeImpl::release_lease(DatabaseId db, base::LeaseId lease, bool wrote) {
  rooms_->databases.leases().release(db, lease, wrote);
}

// Encodes on the caller's thread; only the proposal itself is the loop's.
void NodeImpl::submit(vfs::Submission submission, std::function<void(Outcome)> done) {
  if (submission.tx.header.part_count == 0) submission.tx.header.origin = site_.next_origin();
  if (const Status held = rooms_->databases.add_hold(submission.tx); !held) return done(not_applied(held.error()));
  auto proposal = make_proposal(submission);
  if (!proposal) return done(not_applied(proposal.error()));
  proposal->done = std::move(done);
  proposal->sent = std::move(submission.sent);
  site_.post_and_help([this, proposal = std::move(*proposal), count = submission.transactions]() mutable {
    if (proposal.of_executor && !rooms_->statements.begin_proposal(proposal.db))
      return proposal.done(not_applied(
          base::make_error(Code::kLeaseLost, "its batch was taken in an earlier term; it was not applied")));
    if (proposal.of_executor) return rooms_->lease_exchange.propose(std::move(proposal));  // its requests were paced
    rooms_->acknowledgements.watch();
    const auto paced_one = std::make_shared<Proposal>(std::move(proposal));  // begun or refused
    paced(
        database_rate_, paced_one->deadline,
        [this, paced_one] { rooms_->lease_exchange.propose(std::move(*paced_one)); },
        [paced_one](const base::Error& why) { paced_one->done(not_applied(why)); }, count);
  });
}

void NodeImpl::submit_part(pages::TxPart part, Micros deadline, std::function<void(Status)> done) {
  Proposal proposal = make_proposal(part, deadline);
  proposal.done = [this, db = part.db, deadline, done = std::move(done)](const Outcome& outcome) {
    if (outcome.kind != vfs::OutcomeKind::kCommitted) return done(outcome.error);
    rooms_->chain_pace.hold(db, deadline, [done] { done(base::ok()); });
  };
  site_.post_and_help(
      [this, proposal = std::move(proposal)]() mutable { rooms_->chain_turns.propose(std::move(proposal)); });
}

void NodeImpl::abort_chain(const pages::TxAbort& chain) {
  site_.post([this, proposal = make_proposal(chain)]() mutable { rooms_->chain_turns.propose(std::move(proposal)); });
}

void NodeImpl::paced(RateLimit& rate, Micros deadline, base::Task begin,
                     const std::function<void(const base::Error&)>& refuse, std::uint32_t count) {
  const Micros wait = rate.take(now(), count);
  if (wait == 0) return begin();
  if (now() + wait < deadline) return site_.post_after(wait, std::move(begin));
  rate.give_back(count);
  const char* const key = &rate == &cache_rate_ ? "rate_limit_cache_rps" : "rate_limit_db_rps";
  refuse(base::make_error(Code::kBusy, std::string("more writes wait than ") + key +
                                           " of this node lets through in time; not applied; try again later"));
}

void NodeImpl::create_database(pages::CreateDatabase create, Micros deadline,
                               std::function<void(Result<DatabaseId>)> done) {
  if (const Status valid = pages::valid_database_name(create.name); !valid) return done(valid.error());
  create.origin = site_.next_origin();
  create.seen = rooms_->databases.committed();
  base::SharedBytes payload = base::share(pages::encode(create));
  if (payload->size() > base::kEntryPayloadMax)
    return done(
        base::make_error(Code::kTooLarge, "database " + create.name + " is too large to be created in one log entry"));
  site_.post_and_help(
      [this, create = std::move(create), payload = std::move(payload), deadline, done = std::move(done)]() mutable {
        rooms_->leader_requests.create(std::move(create), std::move(payload), deadline, acknowledging(std::move(done)));
      });
}

void NodeImpl::drop_database(const std::string& name, Micros deadline, std::function<void(Status)> done) {
  if (const Status valid = pages::valid_database_name(name); !valid)
    return site_.post([error = valid.error(), done = std::move(done)] { done(error); });
  site_.post_and_help([this, name, deadline, done = std::move(done)]() mutable {
    rooms_->leader_requests.drop(name, deadline, acknowledging(std::move(done)));
  });
}

void NodeImpl::transfer_leader(base::NodeId to, Micros deadline, std::function<void(Result<base::NodeId>)> done) {
  site_.post_and_help([this, to, deadline, done = std::move(done)]() mutable {
    rooms_->leader_requests.transfer(to, deadline, std::move(done));
  });
}

void NodeImpl::change_member(MemberOrder order, Micros deadline, std::function<void(Status)> done) {
  site_.post_and_help([this, order = std::move(order), deadline, done = std::move(done)]() mutable {
    rooms_->leader_requests.member(std::move(order), deadline, std::move(done));
  });
}

void NodeImpl::hold_log(std::function<void(Status)> held) {
  site_.post_and_help([this, held = std::move(held)]() mutable {
    if (site_.life.end()) return held(*site_.life.end());
    rooms_->driver.hold_synced(std::move(held));
  });
}

void NodeImpl::release_log() {
  site_.post([this] { rooms_->driver.release_synced(); });
}

void NodeImpl::execute_for(vfs::Client client, const std::string& database, base::Bytes body, Micros deadline,
                           std::function<void(Result<ExecuteReply>)> done) {
  const auto refuse = [&](const base::Error& why) { site_.post([why, done = std::move(done)] { done(why); }); };
  if (const Status valid = pages::valid_database_name(database); !valid) return refuse(valid.error());
  if (body.size() > kRequestBytesMax)
    return refuse(base::make_error(
        Code::kTooLarge, "the request has " + std::to_string(body.size()) + " bytes of SQL and values, limit " +
                             std::to_string(kRequestBytesMax) + ": use several, or plain SQL on the leader"));
  site_.post_and_help([this, client = std::move(client), database, body = std::move(body), deadline,
                       done = std::move(done)]() mutable {
    if (site_.life.end()) return done(*site_.life.end());
    auto begin = [this, client = std::move(client), database, body = std::move(body), deadline, done]() mutable {
      rooms_->statements.begin(database, std::move(body), deadline, acknowledging(std::move(done)), std::move(client));
    };
    if (rooms_->lookups.may_forward(database)) return paced(database_rate_, deadline, std::move(begin), done);
    rooms_->lookups.before_forward(database, deadline,
                                   [this, deadline, begin = std::move(begin), done](const Status& passed) {
                                     if (!passed) return done(passed.error());
                                     paced(database_rate_, deadline, begin, done);
                                   });
  });
}

// --- the shared state --------------------------------------------------------------------------------------------------------

void NodeImpl::apply(cache::Command command, Micros deadline, std::function<void(Result<cache::Applied>)> done) {
  begin_command(std::move(command), std::nullopt, deadline, std::move(done));
}

void NodeImpl::reserve_command(Micros deadline, std::function<void(CommandTicket)> done) {
  site_.post_and_help([this, deadline, done = std::move(done)] { done(rooms_->statements.reserve(deadline)); });
}

void NodeImpl::apply_reserved(cache::Command command, CommandTicket ticket, Micros deadline,
                              std::function<void(Result<cache::Applied>)> done) {
  begin_command(std::move(command), ticket, deadline, std::move(done));
}

void NodeImpl::find_command(CommandTicket ticket, Micros deadline, FoundCommand done) {
  site_.post_and_help([this, ticket, deadline, done = std::move(done)]() mutable {
    rooms_->statements.find(ticket, deadline, acknowledging(std::move(done)));
  });
}

void NodeImpl::begin_command(cache::Command command, std::optional<CommandTicket> ticket, Micros deadline,
                             std::function<void(Result<cache::Applied>)> done) {
  if (const Status valid = cache::check(command); !valid)
    return site_.post([error = valid.error(), done = std::move(done)] { done(error); });
  site_.post_and_help([this, command = std::move(command), ticket, deadline, done = std::move(done)]() mutable {
    if (const auto* const keep = std::get_if<cache::KeepSession>(&command); keep != nullptr && !ticket)
      return rooms_->renewals.renew(*keep, deadline, std::move(done));
    const auto answer = acknowledging<Result<ExecuteReply>>([done](const Result<ExecuteReply>& reply) {
      if (reply) return done(reply->applied);
      done(reply.error());
    });
    auto begin = [this, command = std::move(command), ticket, deadline, answer] {
      if (ticket) return rooms_->statements.begin(command, *ticket, deadline, answer);
      rooms_->statements.begin(command, deadline, answer);
    };
    paced(cache_rate_, deadline, std::move(begin), done);
  });
}

void NodeImpl::lock(LockWish wish, std::function<void(Result<std::optional<std::uint64_t>>)> done) {
  if (const Status valid = cache::check(cache::Lock{wish.key, {}, wish.ttl, 0, false}); !valid)
    return site_.post([error = valid.error(), done = std::move(done)] { done(error); });
  site_.post_and_help([this, wish = std::move(wish), done = std::move(done)]() mutable {
    if (site_.life.end()) return done(*site_.life.end());
    rooms_->locks.lock(std::move(wish), std::move(done));
  });
}

void NodeImpl::listen(std::uint64_t connection, const std::string& topic, std::function<void(Status)> done) {
  if (const Status valid = cache::check(cache::Notify{topic, {}}); !valid)
    return site_.post([valid, done = std::move(done)] { done(valid); });
  site_.post_and_help([this, connection, topic, done = std::move(done)] {
    if (site_.life.end()) return done(*site_.life.end());
    done(rooms_->inboxes.listen(connection, topic, rooms_->databases.shared()->topics().last(topic)));
  });
}

base::Index NodeImpl::readable() {
  const base::Index index = applied();
  return rooms_->databases.applying().any_stopped() ? kAgeUnknown : index;
}

void NodeImpl::unlisten(std::uint64_t connection, const std::string& topic, std::function<void(Status)> done) {
  site_.post_and_help([this, connection, topic, done = std::move(done)] {
    rooms_->inboxes.unlisten(connection, topic);
    done(base::ok());
  });
}

void NodeImpl::poll(std::uint64_t connection, Micros deadline,
                    std::function<void(Result<std::optional<Delivery>>)> done) {
  site_.post_and_help([this, connection, deadline, done = std::move(done)]() mutable {
    if (site_.life.end()) return done(*site_.life.end());
    rooms_->inboxes.poll(connection, deadline, std::move(done));
  });
}

void NodeImpl::stop_waiting(std::uint64_t connection) {
  site_.post([this, connection] {
    rooms_->locks.stop_waiting(connection);
    rooms_->inboxes.stop_waiting(connection);
  });
}

void NodeImpl::connection_closed(std::uint64_t connection) {
  site_.post([this, connection] {
    rooms_->inboxes.close(connection);
    if (!site_.life.over() && !site_.life.stopping()) rooms_->locks.close(connection);
  });
}

void NodeImpl::wait_applied(Index index, Micros deadline, std::function<void(Status)> done) {
  site_.post_and_help([this, index, deadline, done = std::move(done)]() mutable {
    rooms_->reads.wait({std::max(index, rooms_->databases.known_at_start()), deadline, std::move(done)});
  });
}

void NodeImpl::wait_readable(const std::string& database, Index index, Micros deadline,
                             std::function<void(Status)> done) {
  site_.post_and_help([this, database, index, deadline, done = std::move(done)]() mutable {
    rooms_->reads.wait_readable(database, index, deadline, std::move(done));
  });
}

void NodeImpl::barrier(Micros deadline, std::function<void(Result<Index>)> done) {
  site_.post_and_help(
      [this, deadline, done = std::move(done)]() mutable { rooms_->reads.barrier(deadline, std::move(done)); });
}

void NodeImpl::freshen(const std::string& database, const vfs::ReadLevel& level, Micros deadline,
                       std::function<void(Status)> done) {
  if (fresh_for(level) > 0) return done(base::ok());
  site_.post_and_help([this, database, level, deadline, done = std::move(done)]() mutable {
    rooms_->freshness.freshen(database, level, deadline, std::move(done));
  });
}

void NodeImpl::wait_healthy(Micros deadline, std::function<void(Status)> done) {
  site_.post_and_help([this, deadline, done = std::move(done)]() mutable {
    rooms_->board.wait_healthy(deadline, std::move(done));
    settle();
  });
}

void NodeImpl::snapshot(std::function<void(Result<Index>)> done) {
  site_.post([this, done = std::move(done)]() mutable {
    if (site_.life.end()) return done(*site_.life.end());
    rooms_->upkeep.sync(std::move(done));
  });
}

void NodeImpl::compact(std::uint64_t keep, Index read, std::function<void(Result<Index>)> done) {
  site_.post([this, keep, read, done = std::move(done)]() mutable {
    if (site_.life.end()) return done(*site_.life.end());
    rooms_->upkeep.compact(keep, read, std::move(done));
  });
}

void NodeImpl::begin_backup(std::function<void(Result<BackupRecord>)> done) {
  site_.post([this, done = std::move(done)]() mutable {
    if (site_.life.end()) return done(*site_.life.end());
    rooms_->copies.want_backup();
    rooms_->upkeep.sync([this, done = std::move(done)](const Result<Index>& synced) {
      if (!synced) return done(synced.error());
      const auto record = rooms_->copies.begin_backup();
      if (!record) return done(record.error());
      done(BackupRecord{*record, record->shared ? SharedFile::path(site_.config.data_dir, record->shared) : ""});
    });
  });
}

void NodeImpl::end_backup() {
  site_.post([this] { rooms_->copies.end_backup(); });
}

void NodeImpl::view_database(DatabaseId db, std::function<void(Result<std::shared_ptr<pages::PageView>>)> done) {
  site_.post([this, db, done = std::move(done)]() mutable {
    const SharedImage image = rooms_->databases.applying().image(db);
    if (!image || rooms_->databases.applying().stopped(db))
      return done(base::make_error(Code::kNotFound, "database " + std::to_string(db.value) +
                                                        " is not there any more, or has stopped on this node"));
    image->view([image, done = std::move(done)](const auto& view) { done(view); });
  });
}

void NodeImpl::read_committed(Index first, std::size_t bytes_max,
                              std::function<void(Result<std::vector<base::Entry>>)> done) {
  site_.post([this, first, bytes_max, done = std::move(done)]() mutable {
    if (site_.life.end() && !site_.life.stopped_cleanly()) return done(*site_.life.end());
    const Index last = rooms_->databases.ledger().at().index;
    if (last < first) return done(std::vector<base::Entry>());
    rooms_->driver.read_log(first, last, bytes_max, std::move(done));
  });
}

void NodeImpl::force_bootstrap(Force how, std::function<void(Result<std::string>)> done) {
  site_.post([this, how, done = std::move(done)] { rooms_->takeover.force(how, done); });
}

std::optional<DatabaseId> NodeImpl::database_id(const std::string& name) {
  return rooms_ ? rooms_->databases.find(name) : std::nullopt;
}

std::vector<DatabaseStatus> NodeImpl::databases(base::DatabaseId after, std::size_t max) {
  return rooms_ ? rooms_->board.databases(after, max) : std::vector<DatabaseStatus>();
}

// On the loop it is of this moment; another thread gets the copy of the last tick. The lane is asked first: what follows is the loop's own.
NodeStatus NodeImpl::status() {
  if (!rooms_) {
    NodeStatus opened;
    opened.node_id = site_.self.id;
    opened.incarnation = site_.self.incarnation;
    return opened;
  }
  if (site_.parts.loop->is_current() && site_.life.started() && !site_.life.over()) rooms_->board.refresh();
  return rooms_->board.status();
}

raft::Status NodeImpl::raft_status() { return rooms_ ? rooms_->board.raft_status() : raft::Status{}; }

}  // namespace node
