// Requests between their origin and the leader.
#include "node/forward/statements.h"

#include <memory>

#include "cache/answers.h"

namespace node {
namespace {

using base::Member;
using base::Micros;
using base::NodeId;

constexpr std::size_t kEarlyMax = 4096;

}  // namespace

Statements::Statements(Site& site, Hub& hub, Driver& driver, Peers& peers, Databases& databases, Reads& reads,
                       ExecutorFactory& executors)
    : site_(site),
      hub_(hub),
      driver_(driver),
      peers_(peers),
      databases_(databases),
      reads_(reads),
      commands_(site, driver, databases),
      forwards_(site.self.incarnation, site.boot, forward_hooks()),
      execution_(executors, execution_hooks()) {}

bool Statements::applied(const std::string& database, base::Index index) const {
  // A stopped database stays readable, so its writers wait for the repair. Commands have no database.
  const bool there = database.empty() ? databases_.applying().applied() >= index : databases_.shows(database, index);
  return there && databases_.applied_or_stalled(index);
}

Forwards::Hooks Statements::forward_hooks() {
  Forwards::Hooks hooks;
  hooks.target = [this] { return target(); };
  hooks.send = [this](NodeId leader, Forward forward) { return send(leader, std::move(forward)); };
  hooks.applied = [this](const std::string& database, base::Index index) { return applied(database, index); };
  hooks.now = [this] { return site_.now(); };
  hooks.no_leader = [this] { return hub_.unavailable(); };
  return hooks;
}

Execution::Hooks Statements::execution_hooks() {
  Execution::Hooks hooks;
  hooks.self = site_.self.incarnation;
  hooks.now = [this] { return site_.now(); };
  hooks.ledger = [this]() -> const Ledger& { return databases_.ledger(); };
  hooks.applied = [this](base::DatabaseId db, base::Index index) {
    const Ledger::Database* const database = databases_.ledger().find(db);
    return database == nullptr || applied(database->name, index);
  };
  hooks.ready = [this](base::DatabaseId db) {
    const ApplyQueue& applying = databases_.applying();
    return applying.image(db) != nullptr && !applying.stopped(db);
  };
  hooks.stopped = [this](base::DatabaseId db) { return databases_.stopped_here(db); };
  hooks.create = [this](const std::string& name) { return databases_.create_empty(name); };
  hooks.dropping = [this](base::DatabaseId db) { return databases_.dropping(db); };
  hooks.held = [this](const std::string& name) { return databases_.is_held(name); };
  hooks.read_index = [this](auto done) { reads_.index(std::move(done)); };
  hooks.may_take = [this] { return databases_.may_propose(); };
  hooks.another_can_lead = [this] { return driver_.core().can_leave_disk(); };
  hooks.after = [this](Micros delay, base::Task task) { site_.post_after(delay, std::move(task)); };
  hooks.command = [this](const ExecuteRequest& request, Micros deadline, auto refuse) {
    commands_.take(request.origin, request.body, deadline, std::move(refuse));
  };
  hooks.retire = [this](std::shared_ptr<Executor> executor) {
    site_.parts.maintenance->post([executor = std::move(executor)]() mutable { executor.reset(); });
  };
  hooks.blocked = [this](const Execution::Blocked& blocked) {
    site_.events.error("database " + blocked.database +
                       ": a statement is past its limit, and cannot be interrupted where it is. Nobody "
                       "writes to that database here until this process is restarted. The statement: " +
                       blocked.sql);
  };
  return hooks;
}

void Statements::begin(const std::string& database, base::Bytes body, Micros deadline, Forwards::Done done,
                       vfs::Client client) {
  if (site_.life.end() || site_.life.stopping()) return done(hub_.unavailable());
  forwards_.begin(site_.next_origin().sequence, database, std::move(body), deadline, std::move(done),
                  std::move(client));
}

// A request without a database.
void Statements::begin(const cache::Command& command, Micros deadline, Forwards::Done done) {
  begin(std::string(), cache::encode(command), deadline, std::move(done));
}

CommandTicket Statements::reserve(Micros deadline) {
  const CommandTicket ticket{site_.next_origin(), databases_.ledger().at().index};
  forwards_.reserve(ticket.origin.sequence, deadline);
  return ticket;
}

void Statements::begin(const cache::Command& command, const CommandTicket& ticket, Micros deadline,
                       Forwards::Done done) {
  if (site_.life.end() || site_.life.stopping()) return done(hub_.unavailable());
  const bool own = ticket.origin.incarnation == site_.self.incarnation && ticket.origin.boot == site_.boot;
  if (!own || !forwards_.redeem(ticket.origin.sequence))
    return done(base::make_error(base::Code::kTimeout, "the ticket of the command is not valid any more; not applied"));
  forwards_.begin(ticket.origin.sequence, {}, cache::encode(command), deadline, std::move(done));
}

// A leader keeps commands in order, and takes nothing of an earlier run once it has heard this one (Execution::forget_below). So when a
// command of this run is decided, the lost one is in the log before it, or never will be.
void Statements::find(const CommandTicket& ticket, Micros deadline, Node::FoundCommand done) {
  if (ticket.origin.incarnation == site_.self.incarnation && ticket.origin.boot >= site_.boot)
    return done(base::make_error(base::Code::kUnknownOutcome,
                                 "the answer to the command was lost; whether it was applied is not known"));
  if (auto found = earlier_.find(ticket.origin, ticket.after); found && *found) return done(std::move(found));
  const cache::Remove nothing{cache::kAnswers, "nothing"};
  begin(nothing, deadline, [this, ticket, done = std::move(done)](const base::Result<ExecuteReply>& decided) {
    if (!decided) return done(decided.error());
    done(earlier_.find(ticket.origin, ticket.after));
  });
}

// The leader, when it is known and can be reached.
std::optional<Forwards::Target> Statements::target() const {
  if (!driver_.has_core() || site_.life.over()) return std::nullopt;
  const Member leader = driver_.core().leader();
  if (!leader) return std::nullopt;
  const Forwards::Target target{driver_.core().term(), leader.id};
  if (leader == site_.self) return databases_.active_term() ? std::optional(target) : std::nullopt;
  // A snapshot would hide the outcome of what is sent now.
  if (!driver_.core().caught_up()) return std::nullopt;
  // What is not sent is surely not applied. Before the cluster is formed that leader takes nothing (ARCHITECTURE 6.2): better to wait here, and to
  // say who is missing.
  return databases_.ledger().formed() && peers_.reachable(leader) ? std::optional(target) : std::nullopt;
}

bool Statements::send(NodeId leader, Forward forward) {
  if (leader != site_.self.id) {
    if (!peers_.takes(leader, Level::kActivity)) forward.client = {};
    return peers_.send(leader, base::Channel::kData, FrameKind::kForward, encode(forward));
  }
  forward.client.node = leader;
  // Not inside the call: the answer must not come before the caller has noted that it was sent.
  site_.post([this, forward = std::move(forward)]() mutable {
    if (!site_.life.over()) take(std::move(forward), [this](const ForwardReply& reply) { forwards_.on_reply(reply); });
  });
  return true;
}

void Statements::on_forward(const Peer& from, const Frame& frame) {
  const Member to = from.member;
  auto forward = decode_forward(frame.body);
  if (!forward || forward->origin.incarnation != to.incarnation) return peers_.reject(to.id, frame);
  forward->client.node = to.id;
  take(std::move(*forward), [this, to](const ForwardReply& reply) {
    if (site_.life.over() || !peers_.reachable(to)) return;  // it asks again when it is back
    peers_.send(to.id, base::Channel::kData, FrameKind::kForwardReply, encode(reply));
  });
}

void Statements::on_forward_reply(const Peer& from, const Frame& frame) {
  if (const auto reply = decode_forward_reply(frame.body)) {
    forwards_.on_reply(*reply);
  } else {
    peers_.reject(from.member.id, frame);
  }
}

// A request goes to another leader only in a later term (R7).
bool Statements::confirm_cancel(const base::Origin& request, base::Term term, const base::Error& why) {
  ForwardReply refusal;
  refusal.origin = request;
  refusal.term = term;
  refusal.verdict = ForwardVerdict::kRefused;
  refusal.error = why;
  forwards_.on_reply(refusal);
  return driver_.has_core() && driver_.core().term() == term;
}

void Statements::take(Forward forward, Execution::Reply reply) {
  const raft::Core& core = driver_.core();
  const bool early = core.is_leader() && core.term() == forward.term && !databases_.active_term() &&
                     !site_.life.stopping() && early_.size() < kEarlyMax;
  if (early) {
    early_.emplace_back(std::move(forward), std::move(reply));
  } else {
    refuse_in_time(Micros{forward.timeout_ms} * base::kMillisecond);
    execution_.take(std::move(forward), std::move(reply));
  }
}

// The leader gives a request up after nine tenths of its time, and its origin must hear that in the last tenth. For a short timeout
// the next tick is too late. Requests share the timers.
void Statements::refuse_in_time(Micros timeout) {
  const Micros margin = timeout / 20;
  if (margin >= site_.config.heartbeat_ms * base::kMillisecond) return;
  const Micros earliest = site_.now() + timeout / 10 * 9;
  const Micros at = earliest + margin;
  if (const auto timer = timers_.upper_bound(earliest); timer != timers_.end() && *timer <= at) return;
  timers_.insert(at);
  site_.parts.loop->post_at(at, [this, at] {
    timers_.erase(at);
    if (!site_.life.over()) tick();
  });
}

void Statements::activate(base::Term term) {
  commands_.time_entries().begin_term();
  execution_.activate(term);
  for (auto& [forward, reply] : std::exchange(early_, {})) execution_.take(std::move(forward), std::move(reply));
}

void Statements::decided(const Decision& decision) {
  if (decision.effect == Effect::kCommands && execution_.active())
    for (const CommandAnswer& answer : decision.answers) execution_.applied(answer.origin);
  earlier_.decided(decision, site_.boot);
  forwards_.decided(decision);
  commands_.decided(decision);
}

void Statements::jumped() {
  earlier_.jumped(databases_.ledger().at().index);
  forwards_.jumped();
}

void Statements::deactivate() {
  const std::vector<base::Origin> not_proposed = commands_.clear();
  if (execution_.active()) {
    if (!site_.life.over()) execution_.give_back(not_proposed);
    execution_.deactivate();
  }
  if (driver_.has_core() && driver_.core().is_leader()) return;
  for (auto& [forward, reply] : std::exchange(early_, {}))
    if (!site_.life.over())
      execution_.take(std::move(forward), std::move(reply));  // which tells them that it is none of its own
}

void Statements::progressed() {
  forwards_.applied_changed();
  execution_.progressed();
}

// The leader's side goes first: it knows which requests of this node never began.
void Statements::tick() {
  execution_.tick();
  commands_.tick();
  forwards_.tick();
}

}  // namespace node
