// Databases: what the log says of the databases, decided in commit order and then applied here; and, while this node leads, who may write them and
// what is proposed. Loop lane, but for what says otherwise.
#pragma once

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "node/apply/apply_queue.h"
#include "node/apply/ledger.h"
#include "node/driver.h"
#include "node/hub.h"
#include "node/site.h"
#include "node/storage/disk_room.h"
#include "node/storage/recovery.h"
#include "node/write/lease.h"
#include "node/write/origins.h"
#include "node/write/proposal.h"

namespace node {

class Databases {
 public:
  Databases(Site& site, Hub& hub, Driver& driver, DiskRoom& room, pages::ImageFactory& images);

  // Start-up: what recovery has found. Everything that it knows to be committed is applied first, then this node is `recovered()`.
  void restore(RecoveredNode& recovered);
  void start() { applying_.start(); }
  void halt() { applying_.halt(); }

  // --- the log, in order -----------------------------------------------------------------------------------------------------
  // The next entry is of a later term: what was proposed before and not seen is absent for ever (R7).
  void reached_term(base::Term term) { origins_.reached_term(term); }
  // What the next committed entry does.
  Decision decide(const base::Entry& entry);
  // Who proposed it hears it, before any page is touched; then it is applied.
  void carry_out(const Decision& decision);
  // More is applied: tells the core.
  void progressed();

  // --- copies of other nodes (node/snapshot/catchup.h) --------------------------------------------------------------------------------
  // As ApplyQueue::install().
  void install(const CatalogueRow& row, pages::Replacement state, std::function<void(base::Status)> done);
  // The log begins anew after this catalogue. What was proposed here before has an unknown outcome.
  void jump(const Catalogue& catalogue, std::shared_ptr<cache::State> shared);

  // --- while this node leads ---------------------------------------------------------------------------------------------------
  // This node leads `term`, knows the last transaction of every database, and the cluster is formed.
  void activate(base::Term term) { active_term_ = term; }
  void deactivate() { active_term_ = {}; }
  [[nodiscard]] base::Term active_term() const { return active_term_; }  // {}: it does not lead
  // Whether an entry can be proposed: kFull, kStopped, kPoisoned.
  [[nodiscard]] base::Status may_propose() const;
  // Puts a proposal of any node into the log; Driver::pump() is due then. kNotLeader, kFull, kStopped, kPoisoned: it is not there.
  base::Result<base::LogId> append(const Proposal& proposal);

  // --- proposals of this node, whoever leads ------------------------------------------------------------------------------------
  // Whether this node has the lease for it. After true for a transaction, Leases::end_proposal() is due.
  bool may_write(const Proposal& proposal);
  // It is on its way into the log, which decides what becomes of it.
  void await(const Proposal& proposal);
  [[nodiscard]] static Origins::Key key_of(const Proposal& proposal);
  // The leader of its term never took it.
  void refused(Origins::Key key, vfs::Outcome outcome) { origins_.refused(key, std::move(outcome)); }

  // kTooLarge, which no other leader would see differently: the cluster has as many databases as it may.
  [[nodiscard]] base::Status may_create() const;
  // Proposes a database, unless that has happened in this term. `payload`: the entry, pages::CreateDatabase.
  base::Status create(const std::string& name, base::SharedBytes payload);
  // An empty one, for statements that name it first.
  base::Status create_empty(const std::string& name);
  [[nodiscard]] bool creating(const std::string& name) const;
  base::Status drop(base::DatabaseId db);
  // This leader has proposed the drop, and has not decided it. A follower with a faster disk may have decided it (R8).
  [[nodiscard]] bool dropping(base::DatabaseId db) const;

  // --- what is there -------------------------------------------------------------------------------------------------------
  [[nodiscard]] const Ledger& ledger() const { return ledger_; }
  [[nodiscard]] const std::shared_ptr<cache::State>& shared() const { return ledger_.shared(); }
  [[nodiscard]] ApplyQueue& applying() { return applying_; }
  [[nodiscard]] const ApplyQueue& applying() const { return applying_; }
  [[nodiscard]] Leases& leases() { return leases_; }  // any thread, as node/write/lease.h says
  // Why it takes no writes, for people; nothing when it does.
  [[nodiscard]] std::optional<base::Error> stopped_here(base::DatabaseId db) const;
  // The disk of the log is full: transactions that are only partly in the log are refused, and give back the space of their -wal.
  void refuse_chains();
  void expire();  // proposals and lease requests past their deadline
  void abandon(const base::Error& why) { origins_.abandon(why); }

  // --- what readers see --------------------------------------------------------------------------------------------------------
  // Whether the rows of that database ("": of all) have everything up to `index`. Unlike applied(), this counts what a
  // stopped database lacks.
  [[nodiscard]] bool shows(const std::string& name, base::Index index) const;
  // Readers find everything up to here in all databases. 0 while a database has stopped.
  [[nodiscard]] base::Index published() const { return applying_.any_stopped() ? base::Index{} : applying_.applied(); }
  // The database of that name ("": any) that has stopped before it got everything up to `index`, with or without files; or null.
  // With other voters every stopped database counts.
  [[nodiscard]] const Ledger::Database* stopped_before(const std::string& name, base::Index index) const;
  // Whether all databases have applied `index`, or one of them is stalled. The others do not wait for a stalled database.
  [[nodiscard]] bool applied_or_stalled(base::Index index) const;
  // Whether a local write transaction keeps that transaction of another node from its database (R4).
  [[nodiscard]] bool parked_before(const cache::Withheld::Transaction& transaction) const;
  // Whether the databases and the shared state are at unrelated positions: after a restart, a snapshot or a repair.
  [[nodiscard]] bool out_of_step() const;
  // The index that this node has to reach to be in step again.
  [[nodiscard]] base::Index in_step_at() const { return std::max(installed_, installing_); }

  // --- any thread ------------------------------------------------------------------------------------------------------------
  [[nodiscard]] std::optional<base::DatabaseId> find(const std::string& name) const;
  // As Node::may_open().
  [[nodiscard]] bool may_open(const std::string& name, base::DatabaseId db) const {
    return find(name) == db && applying_.is_filled(db);
  }
  // As the functions of node/write/migration_hold.h. add_hold() leaves the transactions of others as they are.
  [[nodiscard]] bool is_held(const std::string& name) const;
  base::Status add_hold(pages::Tx& tx) const;
  [[nodiscard]] base::Index committed() const { return base::Index{commit_index_.load(std::memory_order_acquire)}; }
  // The log got entries up to this one.
  void arrived(const base::Entry& last);
  // Since the start of this node: write transactions of the cluster that took effect, and commands of the shared state.
  [[nodiscard]] std::uint64_t transactions() const { return transactions_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t commands() const { return commands_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t failed_commands() const { return failed_commands_.load(std::memory_order_relaxed); }
  [[nodiscard]] base::Index applied() const { return base::Index{applied_index_.load(std::memory_order_acquire)}; }
  // Of now. Who keeps it asks again when it has retired.
  [[nodiscard]] std::shared_ptr<cache::State> shared_for_readers() const;
  // The clock of the leader. On a follower: the time of the last entry, and what has passed here since it came.
  [[nodiscard]] base::Micros replicated_now() const { return site_.now() + replicated_ahead_.load(); }
  // Known to be committed when the node started.
  [[nodiscard]] base::Index known_at_start() const { return known_at_start_; }
  [[nodiscard]] bool recovered() const { return applied() >= known_at_start_; }

 private:
  struct Arrival {
    base::LogId last;
    base::Micros ahead = 0;  // its time, minus this node's clock then
  };
  [[nodiscard]] base::Index shown(const std::string& name, base::Index limit) const;
  // Lets readers of the shared state see what the rows have, and no more.
  void update_withheld();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Ledger ledger_;
  std::size_t catalogue_bytes_ = 0;  // of its rows
  Leases leases_;
  Origins origins_;
  ApplyQueue applying_;
  base::Term active_term_;
  std::deque<Arrival> arrivals_;                     // of undecided entries, the oldest first
  std::map<std::string, base::Term> creating_;       // proposed by this leader in that term
  std::map<base::DatabaseId, base::Term> dropping_;  // likewise
  base::Index known_at_start_;                       // constant after restore()
  base::Index installed_;   // the newest transaction that a snapshot or a repair has put into a database
  base::Index installing_;  // the same for the installation that is running
  base::Index waiting_at_;  // what was applied at `waiting_since_`
  std::optional<base::Micros> waiting_since_;  // empty: everything is applied
  std::atomic<std::uint64_t> failed_commands_{0};
  std::atomic<std::uint64_t> commit_index_{0};
  std::atomic<std::uint64_t> applied_index_{0};
  std::atomic<std::uint64_t> transactions_{0};
  std::atomic<std::uint64_t> commands_{0};
  std::atomic<base::Micros> replicated_ahead_{0};  // of this node's clock
  std::atomic<bool> may_be_held_{false};           // false: no exclusive migration runs
  mutable base::Mutex names_mutex_;
  std::map<std::string, base::DatabaseId> names_ GUARDED_BY(names_mutex_);
  std::shared_ptr<cache::State> shared_ GUARDED_BY(names_mutex_);  // the ledger's; shared with its readers
};

}  // namespace node
