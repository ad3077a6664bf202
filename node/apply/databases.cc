// Entries decided and applied; transactions, creations and drops proposed.
#include "node/apply/databases.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/forward/first_page.h"
#include "node/write/migration_hold.h"

namespace node {
namespace {

using base::Code;
using base::DatabaseId;
using base::Error;
using base::Index;
using base::Status;

// The catalogue has to fit into a slot of the meta file, with the members.
constexpr std::size_t kCatalogueBytesMax = kMetaSlotSize - (std::size_t{64} << 10);
constexpr std::size_t kCatalogueRow = 52;  // write_catalogue(), without the name
constexpr std::size_t kCatalogueRowMax = kCatalogueRow + 64;

// A database that applies nothing for so long is stalled: it is parked, its disk is full, or a transaction is very large.
constexpr base::Micros kStalledAfter = base::kSecond;

std::vector<DatabaseId> ids_of(const Ledger& ledger) {
  std::vector<DatabaseId> ids;
  ids.reserve(ledger.databases().size());
  for (const auto& [id, database] : ledger.databases()) ids.push_back(id);
  return ids;
}

std::size_t catalogue_bytes_of(const Ledger& ledger) {
  std::size_t bytes = 0;
  for (const auto& [id, database] : ledger.databases()) bytes += kCatalogueRow + database.name.size();
  return bytes;
}

// The parts of the node that speak with the leader are asked on the loop lane.
Leases::Hooks lease_hooks(Site& site, Hub& hub) {
  Leases::Hooks hooks;
  hooks.now = [&site] { return site.now(); };
  hooks.missing = [&site, &hub](DatabaseId) { site.post_and_help([&hub] { hub.lease_missing(); }); };
  hooks.review_at = [&site, &hub](DatabaseId db, base::Micros at) {
    const auto review = [&hub, db] { hub.lease_due(db); };
    if (at <= site.now()) return site.post(review);
    site.parts.loop->post_at(at, review);
  };
  return hooks;
}

ApplyQueue::Hooks apply_hooks(Site& site, Hub& hub, Driver& driver, DiskRoom& room) {
  ApplyQueue::Hooks hooks;
  hooks.read_log = [&driver](Index first, Index last, std::size_t bytes_max, auto done) {
    driver.read_log(first, last, bytes_max, std::move(done));
  };
  hooks.sync_log = [&driver](std::function<void()> done) {
    driver.hold_synced([&driver, done = std::move(done)](const Status& held) {
      if (!held) return;  // the node is at its end
      driver.release_synced();
      done();
    });
  };
  hooks.record_commit = [&driver](std::function<void()> done) { driver.record_commit(std::move(done)); };
  hooks.progressed = [&hub] { hub.progressed(); };
  hooks.met_full_disk = [&room] { room.met_full(); };
  hooks.stopped = [&site](const std::string& name, const Error& why) {
    if (why.code != Code::kDropped) site.events.error("database " + name + ": " + base::to_string(why));
  };
  return hooks;
}

}  // namespace

Databases::Databases(Site& site, Hub& hub, Driver& driver, DiskRoom& room, pages::ImageFactory& images)
    : site_(site),
      hub_(hub),
      driver_(driver),
      leases_(lease_hooks(site, hub)),
      origins_(site.self.incarnation, site.boot),
      applying_(*site.parts.env, *site.parts.loop, *site.parts.apply, images, apply_hooks(site, hub, driver, room)) {}

void Databases::restore(RecoveredNode& recovered) {
  ledger_ = std::move(recovered.ledger);
  catalogue_bytes_ = catalogue_bytes_of(ledger_);
  for (OpenedDatabase& database : recovered.databases) {
    if (database.state != pages::ImageState::kOk)
      site_.events.error("database " + database.database.name + ": " + base::to_string(database.error));
    else
      installed_ =
          std::max(installed_, database.applied.index);  // ahead of the log after a crash in a snapshot install
    applying_.add_opened(database.database, SharedImage(std::move(database.image)), database.state, database.applied);
  }
  for (const auto& [id, database] : ledger_.databases()) leases_.add(id, database.last);
  {
    base::MutexLock lock(names_mutex_);
    for (const auto& [id, database] : ledger_.databases()) names_[database.name] = id;
    shared_ = ledger_.shared();
  }
  replicated_ahead_ = ledger_.shared()->replicated_time() - site_.now();
  for (const Decision& decision : recovered.decisions) applying_.enqueue(decision);
  applying_.set_decided(ledger_.at().index);
  may_be_held_ = migration_runs(*ledger_.shared());
  known_at_start_ = ledger_.at().index;
  commit_index_ = known_at_start_.value;
  applied_index_ = applying_.applied().value;
  ledger_.shared()->withheld().enable();
  update_withheld();
}

void Databases::arrived(const base::Entry& last) {
  while (!arrivals_.empty() && arrivals_.back().last.index >= last.id.index) arrivals_.pop_back();  // truncated
  arrivals_.push_back({last.id, last.time - site_.now()});
}

Decision Databases::decide(const base::Entry& entry) {
  Decision decision = ledger_.decide(entry);
  // The entry's time is as old as its commit was slow. The leader knows the present time, and a follower when the entry came.
  while (!arrivals_.empty() && arrivals_.front().last < entry.id) arrivals_.pop_front();
  const bool has_arrival = !arrivals_.empty() && arrivals_.front().last.term == entry.id.term;
  const bool leads = driver_.has_core() && driver_.core().leader() == site_.self;
  replicated_ahead_ = leads         ? driver_.advance_clock() - site_.now()
                      : has_arrival ? arrivals_.front().ahead
                                    : entry.time - site_.now();
  commit_index_.store(entry.id.index.value, std::memory_order_release);
  switch (decision.effect) {
    case Effect::kCreate: {
      leases_.add(decision.db, decision.id);
      catalogue_bytes_ += kCatalogueRow + decision.name.size();
      creating_.erase(decision.name);
      base::MutexLock lock(names_mutex_);
      names_[decision.name] = decision.db;
      break;
    }
    case Effect::kDrop: {
      leases_.remove(decision.db);
      catalogue_bytes_ -= kCatalogueRow + decision.name.size();
      dropping_.erase(decision.db);
      base::MutexLock lock(names_mutex_);
      names_.erase(decision.name);
      break;
    }
    case Effect::kPublish:
      leases_.decided(decision.db, decision.id,
                      decision.origin.incarnation == site_.self.incarnation ? Leases::Author::kThisNode
                                                                            : Leases::Author::kOtherNode);
      break;
    case Effect::kVoid:
      site_.events.add_from_log(decision.id.index, "void",
                                "entry " + std::to_string(decision.id.index.value) + ": " + decision.reason);
      creating_.erase(decision.name);
      break;
    case Effect::kCommands:
      may_be_held_ = migration_runs(*ledger_.shared());
      break;
    case Effect::kNone:
      break;
  }
  return decision;
}

void Databases::carry_out(const Decision& decision) {
  if (decision.effect == Effect::kPublish) transactions_.fetch_add(1, std::memory_order_relaxed);
  commands_.fetch_add(decision.answers.size(), std::memory_order_relaxed);
  if (decision.failed.count > 0) {
    failed_commands_.fetch_add(decision.failed.count, std::memory_order_relaxed);
    site_.events.add_from_log(decision.id.index, kFailedCommandEvent, describe_failed(decision));
  }
  origins_.decided(decision);
  applying_.enqueue(decision);
  // Who hears next that a command is done may ask at once what can be read.
  applied_index_.store(applying_.applied().value, std::memory_order_release);
}

// The base of its files may be beyond the end of the own log then; what the log has is durable all the same.
void Databases::install(const CatalogueRow& row, pages::Replacement state, std::function<void(Status)> done) {
  const auto held_state = std::make_shared<pages::Replacement>(std::move(state));  // moved on when the log is synced
  driver_.hold_synced([this, row, held_state, done = std::move(done)](const Status& held) {
    if (!held) return done(held);
    installing_ = held_state->at.index;
    update_withheld();
    applying_.install(row, std::move(*held_state), [this, id = row.id, done](const Status& status) {
      // An error may have come after the new state became readable.
      const SharedImage image = applying_.image(id);
      if (status || (image && image->status().applied.index >= installing_)) installed_ = in_step_at();
      installing_ = {};
      update_withheld();
      driver_.release_synced();
      done(status);
    });
  });
}

void Databases::jump(const Catalogue& catalogue, std::shared_ptr<cache::State> shared) {
  origins_.abandon(base::make_error(Code::kUnknownOutcome, "this node has installed a snapshot"));
  const std::vector<DatabaseId> known = ids_of(ledger_);
  const std::shared_ptr<cache::State> before = ledger_.shared();
  ledger_ = Ledger(catalogue, std::move(shared));
  catalogue_bytes_ = catalogue_bytes_of(ledger_);
  // Writers that wait for the lease of a database that still exists go on waiting.
  for (const DatabaseId id : known)
    if (ledger_.find(id) == nullptr) leases_.remove(id);
  for (const auto& [id, database] : ledger_.databases()) leases_.add(id, database.last);
  applying_.jump(catalogue);
  may_be_held_ = migration_runs(*ledger_.shared());
  commit_index_ = catalogue.at.index.value;
  ledger_.shared()->withheld().enable();
  update_withheld();
  base::MutexLock lock(names_mutex_);
  names_.clear();
  for (const auto& [id, database] : ledger_.databases()) names_[database.name] = id;
  shared_ = ledger_.shared();
  before->retire();
}

void Databases::progressed() {
  const Index applied = applying_.applied();
  applied_index_.store(applied.value, std::memory_order_release);
  if (applied >= ledger_.at().index) {
    waiting_since_.reset();
  } else if (!waiting_since_ || applied != waiting_at_) {
    waiting_since_ = site_.now();
    waiting_at_ = applied;
  }
  if (ledger_.shared()->withheld().hides_any()) update_withheld();
  if (driver_.has_core() && !driver_.halted()) driver_.core().applied(applied);
}

void Databases::update_withheld() {
  cache::Withheld& withheld = ledger_.shared()->withheld();
  withheld.release(shown({}, applying_.applied()));
  if (out_of_step()) {
    withheld.hide_all();
  } else {
    withheld.end_hide_all();
  }
}

// A leader has the whole log. If its databases are ahead of it, the missing entries were given up by a takeover.
bool Databases::out_of_step() const {
  return applying_.applied() < known_at_start_ || (ledger_.at().index < in_step_at() && !active_term_);
}

// `limit`, or less if a stopped database of that name lacks a transaction.
Index Databases::shown(const std::string& name, Index limit) const {
  for (const ImageRow& row : applying_.stopped_images()) {
    const Ledger::Database* const database = ledger_.find(row.id);
    if (database == nullptr || row.image == nullptr || (!name.empty() && name != row.name)) continue;
    const Index has = row.image->status().applied.index;
    if (has < database->last.index) limit = std::min(limit, has);
  }
  return limit;
}

bool Databases::shows(const std::string& name, Index index) const {
  return applying_.has_applied(name, index) && shown(name, index) == index;
}

const Ledger::Database* Databases::stopped_before(const std::string& name, Index index) const {
  for (const ImageRow& row : applying_.stopped_images()) {
    const Ledger::Database* const database = ledger_.find(row.id);
    if (database == nullptr || (!name.empty() && name != row.name) || index.value < row.id.value) continue;
    if (row.image == nullptr || row.image->status().applied.index < std::min(index, database->last.index))
      return database;
    // Its file may have been overwritten with other rows. Without another voter no repair comes.
    if (driver_.has_core() && driver_.core().status().configuration.voters.size() > 1) return database;
  }
  return nullptr;
}

bool Databases::applied_or_stalled(Index index) const {
  return applying_.applied() >= index || (waiting_since_ && site_.now() - *waiting_since_ >= kStalledAfter);
}

// The connection that made a transaction of this node publishes it while the database is still parked.
bool Databases::parked_before(const cache::Withheld::Transaction& transaction) const {
  const Ledger::Database* const database = ledger_.find(transaction.database);
  const SharedImage image = database != nullptr ? applying_.image(database->id) : nullptr;
  if (image == nullptr || transaction.origin == site_.self.incarnation) return false;
  const pages::ImageStatus status = image->status();
  return status.state == pages::ImageState::kParked && status.applied.index < transaction.index;
}

Status Databases::may_propose() const {
  HQL_TRY(site_.life.may_serve());
  return driver_.full() ? Status(disk_is_full(site_.config.data_dir)) : base::ok();
}

// An abort that is refused is not missed: this node does not lead any more, and the first entry of the next term ends the chain.
base::Result<base::LogId> Databases::append(const Proposal& proposal) {
  const bool aborts = proposal.kind == Proposal::Kind::kAbort;
  if (!proposal.term || proposal.term != active_term_)
    return base::make_error(Code::kNotLeader, "this node does not lead that term");
  if (!aborts) HQL_TRY(may_propose());
  // Such an entry would stop every node that commits it.
  HQL_TRY(check_known({{}, base::EntryKind::kData, proposal.payload}));
  const bool continues = aborts || proposal.parts_before > 0;
  return driver_.propose(proposal.payload, continues ? raft::Proposal::kContinuesChain : raft::Proposal::kWhole);
}

bool Databases::may_write(const Proposal& proposal) {
  return proposal.kind == Proposal::Kind::kTransaction
             ? leases_.begin_proposal(proposal.db, proposal.term, proposal.lease)
             : leases_.holds(proposal.db, proposal.term, proposal.lease);
}

void Databases::await(const Proposal& proposal) {
  origins_.proposed(key_of(proposal), proposal.term, proposal.db, proposal.deadline, proposal.done);
}

Origins::Key Databases::key_of(const Proposal& proposal) {
  return {proposal.origin.sequence, proposal.kind == Proposal::Kind::kPart ? proposal.parts_before : Origins::kWhole};
}

bool Databases::creating(const std::string& name) const {
  const auto known = creating_.find(name);
  return active_term_ && known != creating_.end() && known->second == active_term_;
}

bool Databases::dropping(DatabaseId db) const {
  const auto known = dropping_.find(db);
  return known != dropping_.end() && known->second == active_term_;
}

// A creation follows every proposed drop in the log, so those databases do not count.
Status Databases::may_create() const {
  const auto of_this_term = [this](const auto& each) { return each.second == active_term_; };
  const auto on_their_way = static_cast<std::size_t>(std::count_if(creating_.begin(), creating_.end(), of_this_term));
  const auto leaving = static_cast<std::size_t>(std::count_if(dropping_.begin(), dropping_.end(), of_this_term));
  const std::size_t count = ledger_.databases().size() + on_their_way - leaving;
  const auto count_max = static_cast<std::size_t>(site_.config.databases_max);
  if (count >= count_max)
    return base::make_error(Code::kTooLarge,
                            "the cluster has " + std::to_string(ledger_.databases().size()) +
                                " databases, as many as databases_max allows; drop one, or raise "
                                "databases_max in the configuration of every node; nothing was created");
  std::size_t bytes = catalogue_bytes_ + on_their_way * kCatalogueRowMax;
  for (const auto& [id, term] : dropping_)
    if (const Ledger::Database* const database = ledger_.find(id); database != nullptr && term == active_term_)
      bytes -= kCatalogueRow + database->name.size();
  if (bytes + kCatalogueRowMax < kCatalogueBytesMax) return base::ok();
  return base::make_error(Code::kTooLarge, "the names of the " + std::to_string(count) +
                                               " databases fill the catalogue of a node; drop one, or use shorter "
                                               "names; nothing was created");
}

Status Databases::create(const std::string& name, base::SharedBytes payload) {
  HQL_TRY(may_propose());
  if (creating(name)) return base::ok();
  HQL_TRY(may_create());
  const auto id = driver_.propose(std::move(payload));
  if (!id) return id.error();
  creating_[name] = active_term_;
  site_.events.add("database", "creating " + name);
  driver_.pump();
  return base::ok();
}

// Refused (a full disk, leadership on its way elsewhere), it is asked again at every tick while statements wait for it.
Status Databases::create_empty(const std::string& name) {
  if (!active_term_) return hub_.unavailable();
  if (creating(name)) return base::ok();
  const pages::CreateDatabase create = empty_database(name, site_.next_origin(), ledger_.at().index);
  return this->create(name, base::share(pages::encode(create)));
}

Status Databases::drop(DatabaseId db) {
  HQL_TRY(may_propose());
  const Ledger::Database* found = ledger_.find(db);
  if (found == nullptr) return base::make_error(Code::kNotFound, "no database of id " + std::to_string(db.value));
  const pages::DropDatabase drop{db, found->name, site_.next_origin()};
  const auto id = driver_.propose(base::share(pages::encode(drop)));
  if (!id) return id.error();
  dropping_[db] = active_term_;
  driver_.pump();
  return base::ok();
}

std::optional<Error> Databases::stopped_here(DatabaseId db) const {
  if (!applying_.stopped(db)) return std::nullopt;
  const Ledger::Database* database = ledger_.find(db);
  return base::make_error(Code::kDiverged, "database " + (database != nullptr ? database->name : "") +
                                               " has stopped on the leader, " + site_.node_name(site_.self.id) +
                                               " (hql_status() there says why); not applied; hql_transfer_leader() "
                                               "makes another node lead");
}

void Databases::refuse_chains() {
  if (const Status may = may_propose(); !may) origins_.refuse_parts(may.error());
}

void Databases::expire() {
  origins_.expire(site_.now());
  leases_.expire(site_.now(), [this] { return hub_.unavailable(); });
}

std::shared_ptr<cache::State> Databases::shared_for_readers() const {
  base::MutexLock lock(names_mutex_);
  return shared_;
}

bool Databases::is_held(const std::string& name) const {
  return may_be_held_.load() && node::is_held(*shared_for_readers(), name);
}

Status Databases::add_hold(pages::Tx& tx) const {
  if (!is_of_migration(tx.header)) return {};
  const Index decided = committed();
  const base::MutexLock lock(names_mutex_);
  for (const auto& [name, id] : names_)
    if (id == tx.header.db) return node::add_hold(tx, name, *shared_, decided);
  return {};  // it was dropped, so the transaction will be void
}

std::optional<DatabaseId> Databases::find(const std::string& name) const {
  base::MutexLock lock(names_mutex_);
  const auto it = names_.find(name);
  return it == names_.end() ? std::nullopt : std::optional(it->second);
}

}  // namespace node
