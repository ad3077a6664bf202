// The consensus core: a pure, deterministic state machine. No I/O, clock, thread or global randomness.
// The driver (node/driver) calls inputs, then take_ready() until it is empty, and obeys this order for each Ready:
//   1. send `messages` at once;
//   2. hand `persist` to the log lane; when it is durable, call persisted(seq) and only then send `persist.then_send`
//      (votes and acks leave after their sync, R9);
//   3. hand `committed` to the appliers, in order; these never exceed min(commit, own durable) (R8).
// The core keeps the payloads of the log's tail in memory (bounded by Options); older ones it asks for by `log_reads`.
// Runs on the loop lane only.
//
// Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014); Ongaro's thesis (2014) for pre-vote
// 9.6, transfer 3.10, read-index 6.4, check-quorum 6.2. Where the names differ we use the papers'.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/entry.h"
#include "base/ids.h"
#include "base/result.h"
#include "raft/config.h"
#include "raft/message.h"
#include "raft/status.h"

namespace raft {

// What must be durable before a vote or an ack leaves (R9). 40 bytes on disk (raft/hard_state.cc).
struct HardState {
  Term term;
  Member voted_for;  // {} = nobody in `term`
  // A hint: this much was committed and durable when the hard state was made. After a crash the log may hold less.
  Index commit;
  auto operator<=>(const HardState&) const = default;
};
base::Bytes encode(const HardState& state);
base::Result<HardState> decode_hard_state(base::ByteView bytes);

struct Options {
  Member self;
  // Time is counted in ticks. The caller of tick() decides how long one is, and says so in `tick_micros`.
  int election_ticks = 10;  // base; randomized in [election, 2 * election) by `seed`
  int heartbeat_ticks = 1;
  // How long this node waits for its peers in everything but the heartbeat of a leader: check-quorum, a transfer, a forwarded
  // read. Repeated campaigns back off to it. At least election_ticks count.
  int peer_timeout_ticks = 0;
  // Seeds the randomized timeouts; the only source of randomness. Use another seed
  // for each start: it also marks the reads that this node forwards, so that a late
  // answer to a read of an earlier start is not taken for an answer to a new one.
  std::uint64_t seed = 1;
  std::size_t append_bytes_max = 1 << 20;     // payload bytes per AppendRequest (at least one entry goes)
  int append_inflight_max = 64;               // unacknowledged AppendRequests per follower when replicating
  std::size_t inflight_bytes_max = 16 << 20;  // and their payload bytes
  // propose() refuses entries above this limit, except further parts of a chain (see Proposal).
  std::size_t uncommitted_bytes_max = 256 << 20;
  std::size_t cache_bytes_max = 32 << 20;              // payloads of the tail kept in memory
  base::Micros tick_micros = 50 * base::kMillisecond;  // usual length of a tick
  int priority = 0;                                    // higher campaigns earlier; decays with each failed campaign
};

// What the log held when the node started (wal/log.h recovers it).
struct Restored {
  HardState hard;
  LogId floor;                        // the last entry before the first in the log; {0,0} for a log from the start
  base::Micros floor_time = 0;        // of that entry
  Configuration floor_configuration;  // the configuration in force at `floor`
  // floor.index + 1 .. last; payloads may be null except for kConfig (term and size known)
  std::vector<base::Entry> entries;
  std::vector<std::uint64_t> sizes;  // payload sizes of `entries`
  Index applied;                     // the databases contain at least everything up to here (R8)
  bool may_vote = true;  // false: the log is damaged (R12): never campaign, vote only as said below, and not at once
  LogId vote_floor;      // with !may_vote: grant votes only to logs at least as long as this
};

struct PersistJob {
  std::uint64_t sequence = 0;          // strictly increasing; persisted(sequence) answers
  std::optional<HardState> hard;       // write if present
  std::optional<Index> truncate_from;  // remove this index and all after it, before `entries`
  std::vector<base::Entry> entries;    // append
  std::vector<Message> then_send;      // after the sync; a job may have nothing but these and `hard`
};

struct ReadResult {
  std::uint64_t context = 0;
  bool ok = false;  // false: there is no leader, or it lost leadership; nothing is known
  Index index;      // ok: a state machine that has applied this much is linearizable for the request
};

struct LogRead {  // entries below the cache that a follower needs
  std::uint64_t token = 0;
  Index first;
  Index last;  // inclusive; the answer may contain fewer entries
  std::size_t bytes_max = 0;
};

struct Ready {
  std::vector<Message> messages;
  std::optional<PersistJob> persist;
  // Always with metadata. The payload is null when it is no longer cached; the driver then reads it from the log.
  std::vector<base::Entry> committed;
  std::vector<ReadResult> reads;
  std::vector<LogRead> log_reads;
  std::vector<Index> snapshots_wanted;  // see SnapshotNeeded: this node must fetch one (index = the leader's floor)
  bool status_changed = false;          // role, leader, term or configuration changed
  [[nodiscard]] bool empty() const;
};

// Parts of an open chain are never refused because of the limit for uncommitted bytes (R15).
enum class Proposal : std::uint8_t { kWhole, kContinuesChain };

// A data entry that matters only once another entry follows (Core::defer).
struct Deferred {
  base::Micros time = 0;  // from Core::last_time() to Core::clock()
  base::SharedBytes payload;
};

// What to do with a snapshot that has arrived. Decided before the log is changed (Core::begin_install).
enum class InstallPlan : std::uint8_t {
  kUseless,     // the log already has more, or this node leads: discard it; the leader is told
  kWait,        // persist jobs are running: ask again after persisted()
  kKeepSuffix,  // the log holds the snapshot's last entry: wal set_floor(), never reset(): acknowledged entries follow it
  kReset,       // wal reset()
};

// For which members a snapshot is cheaper than the log. The node estimates that (node/storage/log_budget.h).
struct SnapshotOffer {
  Index at;               // the snapshot covers the log at least up to here; 0: there is none
  bool to_empty = false;  // cheaper for a member whose log has at most the first entry
  Index to_logs_before;   // cheaper for a member whose log ends before this index
};

class Core {
 public:
  Core(Options options, Restored restored);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // --- inputs -------------------------------------------------------------------------------------------------------
  // `elapsed`: the time since the last tick, by the caller's monotonic
  // clock. It is used only for the time of entries (R17).
  // At most one peer timeout of it counts, so that nothing expires because the leader's process was paused.
  void tick(base::Micros elapsed);
  // So much has passed since the last tick. Entries get that time, so that a point-in-time recovery can tell them apart,
  // and a late tick shortens no time to live.
  void between_ticks(base::Micros elapsed);
  // Ignores malformed messages, messages from or to another incarnation,
  // and messages from nodes that are not members (except future learners).
  void step(Message message);
  // Leader only. Returns the entry's id at once; the entry is not yet durable anywhere.
  // Errors, after which nothing was appended: kNotLeader (also
  // while a transfer runs), kFull (uncommitted limit), kTooLarge.
  base::Result<LogId> propose(base::EntryKind kind, base::SharedBytes payload, Proposal nature = Proposal::kWhole);
  // Leader only, once in a term, before any time to live has begun in it. Moves the clock on by at most unlogged_time().
  void add_unlogged_time(base::Micros time);
  // Leader only. These entries are appended right before its next entry, with their own times, which must ascend.
  // They replace those that were deferred before, and are lost with the leadership.
  void defer(std::vector<Deferred> entries);
  // Leader only. Sends heartbeats. When confirmed_round() reaches the result, no later leader was elected before this call.
  // Unlike a read index, this waits for no disk.
  std::uint64_t confirm_leadership();
  // Asks for a linearizable index. Ready::reads answers with the
  // same `context`. A follower forwards the question to the leader.
  void read_index(std::uint64_t context);
  // The same on the leader, for a read that `asker` began in the present term.
  void read_index_for(Member asker, std::uint64_t context);
  // Leader: somebody on that member waits for the commit of this entry. The member gets a ConditionalCommit if that saves it a
  // round trip (conditional_commit.cc), so it must know that message. Forgotten when the connection is lost.
  void waits_for(Member member, Index index);
  // Leader only. Begins a joint change to these voters and learners. The core leaves the joint state by itself.
  // Errors: kNotLeader; kMisuse (a change is in progress, no entry of this
  // term is committed yet, or an unknown learner is to become a voter).
  base::Result<LogId> change_configuration(Configuration wanted);
  // The operator gives up a majority that is lost for good (ARCHITECTURE 6.2).
  // From now on this node is the only voter, in a term of its own, whatever the log says.
  // It leads as soon as that is on its disk, and then everything in its log becomes committed.
  void take_over(MemberInfo self);
  // Leader only. Hands leadership to `to`; with `to` = {} the core chooses the best voter that has caught up.
  // Errors: kNotLeader; kNotFound (no such voter, or it does not answer: nothing can be proposed during a transfer, so
  // do not begin one in vain); kFull (its disk is full); kMisuse (a transfer is running).
  base::Status transfer(Member to);
  // To whom transfer(to) would hand leadership now, or its error. Changes nothing.
  [[nodiscard]] base::Result<Member> successor(Member to) const;
  // Campaign now (bootstrap of a single node; tests).
  void campaign();
  // Job `sequence` and all before it are on the disk. It is harmless if
  // a truncation has removed entries of that job in the meantime (ABA).
  void persisted(std::uint64_t sequence);
  // Has the next job write the commit index, as far as this node has its entries. Returns that index.
  Index record_commit();
  // The commit index in the hard state on the disk.
  [[nodiscard]] Index recorded_commit() const;
  // Whether the present sync has taken too long. A leader then transfers leadership if the others commit without it, but not too often.
  void disk_stalled(bool stalled);
  // Whether the disk is too full for what a leader must write. The leader
  // transfers leadership to a peer with a good disk, and this node campaigns only after the others.
  void disk_full(bool full);
  // Leader: whether it can now hand over because of a bad disk, or is already doing so.
  [[nodiscard]] bool can_leave_disk() const;
  // The appliers have finished everything up to here. No snapshot and no floor goes beyond this.
  void applied(Index index);
  // Answers a LogRead. `entries` are contiguous and begin at its `first`. Empty: the log no longer has them.
  void log_read_done(std::uint64_t token, std::vector<base::Entry> entries);
  // The log no longer holds entries up to `floor`.
  void set_floor(LogId floor, Configuration configuration_at_floor);
  // Call this before the log is changed for a snapshot up to `id`. After kWait, kKeepSuffix
  // and kReset the core takes no appends until snapshot_installed() or snapshot_failed().
  // Otherwise an entry could be acknowledged and then be lost with the old log.
  InstallPlan begin_install(LogId id);
  // A snapshot is installed and durable here. Its last entry is `id`, of time `time`; the log starts after it.
  // Ignored unless begin_install(id) returned kKeepSuffix or kReset.
  void snapshot_installed(LogId id, base::Micros time, Configuration configuration);
  void snapshot_failed();
  // Replaces the offer. A leader applies it when a member answers a probe: after a restart, a reconnect or an election.
  // A member that fails to install the snapshot a few times gets the log after all.
  void offer_snapshot(SnapshotOffer offer);
  // The transport lost a member, or has it back. Lost means: the other side
  // closed the connection, or was silent for longer than an election takes.
  // A follower that lost its leader so does not wait for its election timeout.
  void peer_down(Member member);
  void peer_up(Member member);
  // While this node is the only voter, its commits wait for one of these learners, unless none keeps up (mirror.cc).
  void set_mirrors(std::set<Member> mirrors);

  // --- outputs ------------------------------------------------------------------------------------------------------
  [[nodiscard]] bool has_ready() const;
  Ready take_ready();
  [[nodiscard]] Status status() const;
  [[nodiscard]] bool is_leader() const;
  // Follower: its log has reached the leader's commit index since it connected to this leader, and it needs no snapshot.
  // Until then a snapshot may replace the entries that tell the outcome of a request, so the node sends none.
  [[nodiscard]] bool caught_up() const;
  [[nodiscard]] Index commit() const;
  // The commit index, or more: a follower may have committed so much by a conditional commit that this node sent.
  [[nodiscard]] Index maybe_committed() const;
  // Leader: leadership is on its way to another node, so nothing can be proposed.
  [[nodiscard]] bool transfers() const;
  [[nodiscard]] Term term() const;
  [[nodiscard]] Member leader() const;
  // Leader: the time of an entry that is proposed now (R17).
  [[nodiscard]] base::Micros clock() const;
  // Leader: for so long, at least, the leader before it has lived on after the last entry. The clock lacks that time.
  [[nodiscard]] base::Micros unlogged_time() const;
  // The last entry of the log, and its time.
  [[nodiscard]] LogId last() const;
  [[nodiscard]] base::Micros last_time() const;
  [[nodiscard]] bool has_deferred() const;
  [[nodiscard]] std::uint64_t confirmed_round() const;
  // The term of an index, if the log still knows it.
  [[nodiscard]] std::optional<Term> term_at(Index index) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace raft
