// The turns of a node: its start, its ticks, what is committed, and what its parts tell each other.
#include "node/node_impl.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/cluster/first_start_wait.h"
#include "node/invariants.h"

namespace node {
namespace {

using base::Code;
using base::Error;
using base::Micros;
using base::Status;

constexpr Micros kMemberCheck = 300 * base::kMillisecond;
constexpr Micros kApplicantTime = 5 * base::kSecond;

}  // namespace

base::Result<std::unique_ptr<Node>> Node::open(Parts parts, Config config) {
  HQL_ASSIGN(data_dir, open_data_dir(*parts.env, config, parts.format));
  if (data_dir.opened.damage && config.embedded() && !data_dir.meta.others)
    return base::make_error(
        Code::kCorrupt, "the log is damaged at " + data_dir.opened.damage->where + "; " + start_anew(config.data_dir));
  HQL_ASSIGN(held, find_held_data(*parts.env, config.data_dir, data_dir.opened.recovered));
  data_dir.held = std::move(held);
  HQL_ASSIGN(superseded, why_superseded(*parts.env, config.data_dir));
  data_dir.superseded = std::move(superseded);
  return std::unique_ptr<Node>(std::make_unique<NodeImpl>(std::move(parts), std::move(config), std::move(data_dir)));
}

NodeImpl::NodeImpl(Parts parts, Config config, DataDir data_dir)
    : data_dir_(std::move(data_dir)),
      site_(std::move(parts), std::move(config), data_dir_.meta),
      database_rate_(site_.config.rate_limit_db_rps, site_.config.rate_limit_db_burst),
      cache_rate_(site_.config.rate_limit_cache_rps, site_.config.rate_limit_cache_burst) {
  for (const std::string& note : data_dir_.notes) site_.events.add("identity", note);
  if (data_dir_.opened.damage)
    site_.events.error("the log is damaged at " + data_dir_.opened.damage->where +
                       "; what is lost is fetched from the other nodes. " + if_all_logs_are_damaged());
  if (site_.config.sync_interval() > 0)
    site_.events.add("config",
                     "log_sync=" + site_.config.log_sync + ": acknowledged means " + site_.config.acknowledged_means());
}

// --- start -------------------------------------------------------------------------------------------------------------------

Status NodeImpl::attach(pages::ImageFactory& images, ExecutorFactory& executors, base::Transport* transport) {
  transport_ = transport;
  Meta meta = data_dir_.meta;
  wal::Opened& opened = data_dir_.opened;
  const auto holds_entry = [&log = opened.recovered] {
    return !log.entries.empty() || log.floor.index > base::Index{};
  };
  if (!holds_entry() && site_.config.embedded() && first_start_wait(site_.config) == 0 && !data_dir_.held &&
      !opened.damage)
    HQL_TRY(form_alone(site_, *data_dir_.meta_file, meta, opened));
  HQL_TRY(begin_copied_log(meta, opened));
  // R12: a log of which damage has left nothing is not an empty one. Its node belongs, and follows, and is no voter before its log is as long again.
  const bool emptied = opened.damage && opened.damage->last_known.index > base::Index{} && meta.cluster;
  const bool belongs = holds_entry() || emptied;
  if (!belongs) meta.cluster = {};  // a vote, a promise or an intention is not membership (ARCHITECTURE 6.2)
  if (belongs && data_dir_.held)
    base::log_warn("node: data that this node does not use is kept in " + data_dir_.held.what +
                   "; remove it when you no longer need it, or see docs/operations/disaster-recovery.md");
  rooms_ = std::make_unique<Rooms>(site_, *this, data_dir_, std::move(meta),
                                   Rooms::Outside{images, executors, transport}, driver_hooks());
  return recover(images, belongs);
}

// A copy of another node was recorded, and the crash came before the log began after it (node/snapshot/catchup.h).
Status NodeImpl::begin_copied_log(const Meta& meta, wal::Opened& opened) {
  wal::Recovered& log = opened.recovered;
  if (meta.floor.at.index <= log.floor.index || opened.damage) return base::ok();
  // The log may reach that index with an entry that was never committed.
  const std::size_t place = meta.floor.at.index.value - log.floor.index.value - 1;
  if (place < log.entries.size() && log.entries[place].id == meta.floor.at) return base::ok();
  HQL_TRY(opened.log->reset(meta.floor.at, meta.catalogue.time));
  log.floor = meta.floor.at;
  log.floor_time = meta.catalogue.time;
  log.entries.clear();
  log.sizes.clear();
  return base::ok();
}

Status NodeImpl::recover(pages::ImageFactory& images, bool belongs) {
  AheadRule ahead;
  if (site_.config.sync_interval() > 0 || data_dir_.opened.damage) {
    const bool alone = site_.config.embedded() && !rooms_->meta.get().others;
    ahead.policy = alone ? AheadPolicy::kAdopt : AheadPolicy::kRebuild;
    ahead.origin = {site_.self.incarnation, site_.boot, 0};  // sequences of this boot begin at 1
    ahead.aside_suffix = ".set-aside-" + base::hex16(site_.parts.env->random());
  }
  const auto load_shared = [this](base::Index index) -> std::shared_ptr<cache::State> {
    if (data_dir_.shared) return std::move(data_dir_.shared);
    auto loaded = SharedFile::load(*site_.parts.env, site_.config.data_dir, index);
    if (loaded) return std::move(*loaded);
    site_.events.error("the file of caches, counters, locks and topics cannot be read (" + loaded.error().message +
                       "): they are rebuilt from the log, as far as that goes back");
    return nullptr;
  };
  HQL_ASSIGN(recovered, recover_node(data_dir_.opened, rooms_->meta.get(), images, ahead, load_shared));
  for (const std::string& warning : recovered.warnings) {
    if (site_.events.last_error().text.empty()) site_.events.set_last_error(warning);  // else it is the damage
    site_.events.add("ahead_of_log", warning);
    base::log_warn("node: " + warning);
  }
  data_dir_.shared.reset();
  const base::Index applied = recovered.restored.applied;
  const Floor& floor = rooms_->meta.get().floor;
  if (floor.configuration) rooms_->members.begin(floor.at.index, *floor.configuration);
  for (const base::Entry& entry : recovered.restored.entries)
    if (entry.id.index <= applied && entry.kind == base::EntryKind::kConfig) rooms_->members.committed(entry);
  if (!recovered.restored.entries.empty()) rooms_->members.started_with(recovered.restored.entries.back().id.index);
  rooms_->databases.restore(recovered);
  rooms_->statements.restore(std::move(recovered.commands));
  rooms_->log_budget.begin(recovered.restored, data_dir_.opened.log->bytes());
  rooms_->shared_file.loaded(recovered.shared_file);
  if (applied > base::Index{}) rooms_->bootstrap.set_committed();
  if (belongs) rooms_->formation.restore(std::move(recovered.restored));
  return base::ok();
}

Driver::Hooks NodeImpl::driver_hooks() {
  Driver::Hooks hooks;
  hooks.send = [this](const raft::Message& message) { rooms_->lease_time.send(message); };
  hooks.flush = [this] {
    if (transport_ != nullptr) transport_->flush();
  };
  hooks.committed = [this](const base::Entry& entry) { on_committed(entry); };
  hooks.sent = [this] {
    rooms_->lease_holders.update();
    rooms_->renewals.update();
  };
  hooks.read = [this](const raft::ReadResult& result) { rooms_->reads.on_result(result); };
  hooks.appended = [this](const std::vector<base::Entry>& entries) {
    if (!entries.empty()) rooms_->lease_holders.appended(entries.back().id.index);
    if (!entries.empty()) rooms_->databases.arrived(entries.back());
    note_requesters(entries);
  };
  hooks.status_changed = [this] { role_changed(); };
  hooks.copy_needed = [this] { rooms_->catchup.needed(); };
  hooks.failed = [this](const Error& why) { log_failed(why); };
  hooks.batch_max = [this] { return rooms_->upkeep.batch_max(); };
  hooks.full_changed = [this](bool full) {
    site_.events.add("disk", full ? "the log cannot grow: its disk, or the table of open files, is full; writes are "
                                    "refused until there is room"
                                  : "the log has space again");
    if (full) rooms_->databases.refuse_chains();
    rooms_->board.refresh();
  };
  return hooks;
}

void NodeImpl::start() {
  site_.post([this] { begin(); });
}

void NodeImpl::begin() {
  if (site_.life.started()) return;
  site_.life.start();
  if (site_.life.broken()) return break_off("", "a task of the start let an exception out");
  rooms_->databases.start();
  rooms_->formation.start();
  if (transport_ != nullptr) transport_->start(*this);
  site_.events.add("node", "started as " + site_.node_name(site_.self.id));
  if (!rooms_->formats.adopt() || rooms_->members.end_if_superseded()) return;
  if (!data_dir_.superseded.empty()) return rooms_->older_cluster.stop_superseded(data_dir_.superseded);
  rooms_->members.connect();
  rooms_->upkeep.start();
  rooms_->driver.mark_tick();
  Driver& driver = rooms_->driver;
  if (site_.config.embedded() && driver.has_core()) driver.core().campaign();
  driver.pump();
  role_changed();
  tick();
}

// --- turns -------------------------------------------------------------------------------------------------------------------

void NodeImpl::tick() {
  // The failed lane may just be posting its own report, and only the first one counts.
  if (site_.life.broken())
    site_.post_after(base::kSecond, [this] { break_off("", "no memory was left to say where"); });
  if (site_.life.over()) return;
  site_.post_after(std::max(1, site_.config.heartbeat_ms) * base::kMillisecond, [this] { tick(); });
  rooms_->disk_room.tick();
  tick_core();
  if (site_.life.over()) return;
  rooms_->peers.announce_standing();
  rooms_->bootstrap.tick();
  rooms_->formation.run();
  rooms_->databases.expire();
  rooms_->lease_exchange.tick();
  rooms_->chain_turns.go_on();
  rooms_->chain_pace.release();
  rooms_->staging.go_on();
  rooms_->renewals.tick();
  rooms_->statements.tick();
  rooms_->reads.tick();
  rooms_->health.tick();
  settle();
  rooms_->reads.expire();
  rooms_->pending.update();
  rooms_->board.expire();
  rooms_->leader_requests.tick();
  rooms_->locks.tick();
  rooms_->inboxes.tick();
  if (!site_.life.stopping()) {
    try_lead();
    check_members();
    rooms_->lease_time.tick();
    rooms_->members.check_contradicted();
    rooms_->stuck_writers.tick();
    rooms_->copies.tick();
    rooms_->catchup.tick();
    rooms_->scrub.tick();
    rooms_->upkeep.tick();
  }
  rooms_->board.refresh();
}

void NodeImpl::tick_core() {
  Driver& driver = rooms_->driver;
  const Micros elapsed = driver.mark_tick();
  if (!driver.has_core()) return;
  const Micros since = driver.in_flight_since();
  const bool stalled = since != 0 && now() - since > site_.config.peer_timeout() / 2;
  const bool transferred = driver.core().transfers();
  driver.core().disk_stalled(stalled);
  const bool is_full = rooms_->board.disk_full();
  if (is_full && now() >= tell_full_at_) {
    tell_full_at_ = now() + 60 * base::kSecond;
    base::log_warn("node: " + disk_is_full(site_.config.data_dir).message + "; enlarge the volume, or drop a database");
  }
  driver.core().disk_full(is_full);
  driver.core().tick(elapsed);
  if (!transferred && driver.core().transfers())
    site_.events.add("leader", stalled ? "transferring leadership: a write to the log has taken " +
                                             std::to_string((now() - since) / base::kMillisecond) + " ms so far"
                                       : "transferring leadership: the disk is full");
  driver.pump();
}

void NodeImpl::check_members() {
  if (!rooms_->driver.has_core() || now() - members_checked_at_ < kMemberCheck) return;
  members_checked_at_ = now();
  rooms_->formats.tick();
  if (site_.life.over()) return;
  Members& members = rooms_->members;
  members.tell_superseded();
  members.connect();
  rooms_->takeover.compare_logs();
  rooms_->older_cluster.tick();
  rooms_->scaling.tick();
  if (rooms_->driver.core().is_leader()) return members.let_in();
  for (const MemberOrder& order : members.applicants())
    rooms_->leader_requests.member(order, now() + kApplicantTime, [this, id = order.id](const Status& entered) {
      if (!entered)
        site_.events.add("member", site_.node_name(id) + " is refused: " + base::to_string(entered.error()));
    });
}

// Committed and durable here (R8), in order. Its origin learns the outcome before any page is touched.
void NodeImpl::on_committed(const base::Entry& entry) {
  if (site_.life.over()) return;
  Databases& databases = rooms_->databases;
  Statements& statements = rooms_->statements;
  const bool configures = entry.kind == base::EntryKind::kConfig;
  if (configures) rooms_->members.committed(entry);
  if (configures && !rooms_->formats.adopt()) return;
  rooms_->acknowledgements.follow_cluster();
  // Decided before damage took it from the log (R12), and here again: only who the members were was not known any more.
  const base::LogId last = databases.ledger().at();
  if (entry.id.index <= last.index) return;
  if (const Status known = check_known(entry); !known) return end(Phase::kPoisoned, known.error());
  if (entry.id.term > last.term) {
    databases.reached_term(entry.id.term);
    statements.reached_term(entry.id.term);
  }
  const Decision decision = databases.decide(entry);
  if (decision.effect == Effect::kDrop) {
    statements.dropped(decision.db);
    site_.events.add_from_log(entry.id.index, "database", "dropped " + decision.name);
  }
  rooms_->lease_exchange.decided(decision);
  databases.carry_out(decision);
  statements.decided(decision);
  rooms_->locks.granted(decision.granted);
  rooms_->inboxes.take(decision.messages);
  rooms_->bootstrap.set_committed();
  rooms_->formation.run();
  try_lead();
  progressed();
  rooms_->upkeep.decided();
  rooms_->chain_turns.go_on();
  if (configures && !rooms_->members.end_if_superseded()) rooms_->members.connect();
}

void NodeImpl::role_changed() {
  if (!rooms_->driver.has_core() || site_.life.over()) return;
  rooms_->leadership.changed();
  rooms_->lease_time.update();
  rooms_->read_lease.role_changed();
  try_lead();
  rooms_->lease_exchange.leader_changed();
  rooms_->statements.leader_changed();
  settle();
  rooms_->board.refresh();
}

void NodeImpl::try_lead() {
  if (!rooms_->leadership.try_begin()) return;
  rooms_->formats.raise();
  rooms_->lease_exchange.leader_changed();
  rooms_->statements.leader_changed();
  settle();
  rooms_->board.refresh();
}

void NodeImpl::progressed() {
  rooms_->databases.progressed();
  rooms_->staging.go_on();
  rooms_->statements.progressed();
  rooms_->inboxes.applied(rooms_->databases.applying().applied());
  settle();
}

// Whoever waits for something that may have happened now is answered.
void NodeImpl::settle() {
  rooms_->acknowledgements.follow_cluster();
  rooms_->read_lease.update();
  rooms_->lease_holders.update();
  rooms_->reads.settle();
  rooms_->freshness.update();
  rooms_->leader_requests.settle();
  rooms_->health.settle();
  rooms_->lookups.settle();
  rooms_->board.settle();
}

Error NodeImpl::unavailable() const { return rooms_->board.unavailable(); }

void NodeImpl::check_invariants() const {
  if (rooms_) rooms_->lease_exchange.check_invariants();
}

// Node::open() makes no other kind of node.
void check_invariants(const Node& node) { static_cast<const NodeImpl&>(node).check_invariants(); }
Micros read_lease_left(const Node& node) { return static_cast<const NodeImpl&>(node).read_lease_left(); }

// --- the end -----------------------------------------------------------------------------------------------------------------

void NodeImpl::log_failed(const Error& why) {
  const bool poisoned = why.code != Code::kCorrupt;
  end(Phase::kPoisoned, poisoned ? base::make_error(Code::kPoisoned, why.message + "; restart the node") : why);
}

// R2: memory ran out in a task, and whatever it worked on is half done: the core, the ledger, a lease, a file. So nothing of it is used again.
// What left before was true when it left; entries that were not yet acknowledged are the log's to decide, and who waits for them is told
// that their outcome is not known.
void NodeImpl::lane_failed(const std::string& lane, const std::string& what) noexcept {
  site_.life.break_off();
  try {
    if (site_.parts.loop->is_current()) {
      break_off(lane, what);
    } else {
      site_.post([this, lane, what] { break_off(lane, what); });
    }
  } catch (const std::exception&) {
    // The next tick says it, or nobody does: Lifecycle::broken() keeps the node from everything else.
  }
}

void NodeImpl::break_off(const std::string& lane, const std::string& what) {
  if (!site_.life.started()) return;  // attach() may be at work on another thread; begin() comes back to it
  end(Phase::kPoisoned, base::make_error(Code::kPoisoned, "thread " + (lane.empty() ? "?" : lane) +
                                                              ": out of memory or of another resource (" + what +
                                                              "); the node has stopped taking part; restart it"));
}

void NodeImpl::end(Phase phase, const Error& why) {
  if (site_.life.phase() >= Phase::kPoisoned) return;
  rooms_->driver.halt();
  site_.life.fail(phase, why);
  site_.events.error(base::to_string(why));
  serve_no_more(why);
  rooms_->peers.leave();
  rooms_->board.refresh();
  rooms_->shutdown.finish();
}

void NodeImpl::serve_no_more(const Error& why) {
  rooms_->leadership.end();
  rooms_->databases.leases().close(why);
  rooms_->databases.abandon(why);
  rooms_->chain_turns.abandon(why);
  rooms_->chain_pace.release();
  rooms_->statements.abandon(why);
  rooms_->leader_requests.abandon(why);
  rooms_->renewals.abandon(why);
  rooms_->locks.abandon(why);
  rooms_->inboxes.abandon(why);
  rooms_->key_values.abandon(why);
  rooms_->reads.abandon_waits(why);
  rooms_->lookups.abandon(why);
  rooms_->freshness.update();
  rooms_->board.abandon(why);
  rooms_->reads.abandon_indexes(why);
  rooms_->catchup.cancel();
  rooms_->upkeep.abandon(why);
  rooms_->board.refresh();
}

void NodeImpl::stop(std::function<void()> done) {
  site_.post([this, done = std::move(done)]() mutable {
    // The answers to committed writes need the loop's timers.
    if (rooms_)
      return rooms_->shutdown.begin([this, done = std::move(done)] {
        if (done) rooms_->acknowledgements.when_idle(done);
      });
    site_.life.stopped();  // attach() was never called, or failed at once
    if (done) done();
  });
}

}  // namespace node
