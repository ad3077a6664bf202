// Node: joins Raft, log, images, executor and transport, and owns the lanes' order of work (docs/internals/architecture.md).
// Everything that decides runs on the loop lane; the public calls may come from any thread and post there. Nothing here blocks but
// open() and stop(). The simulator runs this same class over simulated parts (R1).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/format.h"
#include "base/lane.h"
#include "base/transport.h"
#include "cache/command.h"
#include "cache/results.h"
#include "node/cluster/member_order.h"
#include "node/config/config.h"
#include "node/forward/executor.h"
#include "node/storage/catalogue.h"
#include "pages/image_status.h"
#include "raft/config.h"
#include "vfs/gate.h"

// A quarter of the product includes this file. So it only declares what its calls pass by pointer or return.
namespace cache {
class State;
}
namespace pages {
class ImageFactory;
class PageView;
}  // namespace pages
namespace raft {
struct Status;
}

namespace node {

struct Parts {
  base::Env* env = nullptr;
  base::Lane* loop = nullptr;
  base::Lane* log = nullptr;
  base::Lane* apply = nullptr;
  base::Lane* maintenance = nullptr;
  base::Format format = base::kFormatKnown;  // the newest that the node understands; tests mix releases with it
  std::function<bool()> expects_import =
      {};  // whether a launcher of this machine has a file to import; on the loop lane
  // Whether a process of this machine lives, and leaves the renewal of this session to the node; on the loop lane.
  std::function<bool(const cache::Session&)> keeps_session = {};
  bool knows_lease_time = true;  // false: it acts as a release without `read_lease_ms`; tests mix releases with it
  // This node, as the leader, has committed a change of the configuration in that entry; on the loop lane.
  std::function<void(base::Index, const raft::Configuration& before, const raft::Configuration& after)>
      members_changed = {};
  bool by_token = false;                   // as in node/cluster/standing.h
  std::function<bool()> is_on_trial = {};  // the same; on the loop lane, at every tick
  // The configuration with the present settings of the cluster; any thread. Empty: that of the start.
  std::function<std::shared_ptr<const Config>()> live_config = {};
};

struct MemberStatus {
  base::NodeId id;
  base::Incarnation incarnation;
  std::string role;  // voter | learner | leaving
  std::string raft_addr;
  std::string api_addr;
  bool reachable = false;
  base::Index match;
  base::Format format = 0;        // the newest that it understands; 0: it is not reachable
  std::optional<int> level = {};  // node::Level; nothing: it is not reachable, or has not announced it yet
};

struct DatabaseStatus {
  base::DatabaseId id;
  std::string name;
  pages::ImageStatus image;
};

struct CopyStatus {
  base::NodeId from;
  std::string database;
  int round = 0;                  // each moves what has changed since the one before
  std::uint64_t pages_moved = 0;  // in all rounds
  base::NodeId to = {};
  std::uint32_t databases_done = 0;  // received, or found unchanged
  std::uint32_t databases_installed = 0;
  std::uint32_t databases_total = 0;
  std::uint64_t bytes_done = 0;  // likewise; before compression
  std::uint64_t bytes_total = 0;
};

inline constexpr std::size_t kDatabasesShown = 100;
// A statement that is past its limit, inside a function of SQLite that cannot be interrupted. Only the end of the process ends it.
struct BlockedStatus {
  std::string database;
  std::string sql;        // its beginning
  base::Micros over = 0;  // its limit, by so much
};

struct ReadStatus {
  base::Micros lease_time = 0;      // in force
  std::string lease_reason;         // for people: why this node's `read_lease_ms` is not in force
  std::uint64_t slow_reads = 0;     // `current` reads in a row that each took a slow round trip
  base::Micros slow_read_time = 0;  // the fastest of them
};

struct NodeStatus {
  std::string state = "starting";          // docs/reference/status.md, "States"
  std::string state_reason;                // for people: why a node that has a leader is not healthy
  std::optional<base::Micros> lag;         // Health::lag()
  std::optional<base::Micros> sync_time;   // Driver::sync_time()
  std::string read_lease = "unavailable";  // ReadLease::state()
  ReadStatus reads;
  base::NodeId node_id;
  base::Incarnation incarnation;
  std::uint64_t cluster_id = 0;
  std::string role;  // leader | follower | candidate | learner
  base::NodeId leader_id;
  base::NodeId data_source;  // PendingData::awaited_peer()
  base::Term term;
  base::Index commit_index;
  base::Index durable_index;
  base::Index applied_index;
  std::uint64_t log_bytes = 0;
  std::uint64_t term_changes = 0;
  std::uint64_t transactions =
      0;                       // write transactions of the cluster that this node has seen take effect since its start
  std::uint64_t commands = 0;  // the same for changes of caches, counters, locks and messages
  std::string last_error;
  base::Micros last_error_at = 0;  // wall clock; 0: there is none
  std::vector<MemberStatus> members;
  std::vector<DatabaseStatus>
      databases;  // the first kDatabasesShown, and those that have stopped; Node::databases() has all
  std::size_t database_count = 0;
  std::vector<base::NodeId> missing;  // who is not connected: voters, and configured nodes
  // A write needs `needed` of the `voters`. All 0 while this node belongs to no cluster.
  std::size_t voters = 0;
  std::size_t voters_reachable = 0;
  std::size_t voters_needed = 0;
  std::size_t survives = 0;  // so many more voters may be lost, and a majority that has everything is left
  std::size_t copies = 0;    // voters that have everything, and the mirror of an only voter (raft/mirror.cc)
  std::vector<std::pair<base::NodeId, base::NodeId>> missing_links;  // between members that this node reaches
  std::vector<base::NodeId> on_trial;                                // learners whose program has only just started
  bool awaits_mirror = false;         // the only voter has a learner that is meant to mirror it
  bool was_forced = false;            // the cluster has had a forced reconfiguration, and no member was removed since
  bool is_founder = false;            // the first configuration of the cluster names this incarnation
  bool complete = false;              // every configured node is a voter, is up and has caught up
  bool alone = false;                 // no other node is configured, and none has ever been a member
  std::optional<CopyStatus> copying;  // databases are being taken from another node
  std::vector<CopyStatus> sending;    // what other nodes take from this one, as they report it
  std::optional<BlockedStatus> blocked;
  base::Format format = base::kFormatKnown;         // the newest that this node understands
  base::Format cluster_format = base::kFormatBase;  // what the cluster uses
};

struct Event {  // hql_events
  std::uint64_t sequence = 0;
  base::Micros wall_time = 0;
  std::string kind;  // role, leader, member, database, error, ...
  std::string text;
};

// The kind of the event that reports the failed commands of a committed transaction, and how its text begins.
inline constexpr char kFailedCommandEvent[] = "command";
inline std::string failed_commands_prefix(base::Index index) { return "entry " + std::to_string(index.value) + ": "; }

struct ExecuteReply {
  base::Bytes body;        // exec/request.h
  base::LogId committed;   // {} when nothing changed
  bool rows_lost = false;  // the leader died after the commit: `body` is the small result from the log
  cache::Applied applied;  // of a command of the shared state, which has no body
};

// Names a command before it is sent, so that its caller can ask the next run of the node what became of it (R16).
struct CommandTicket {
  base::Origin origin;
  base::Index after;  // the command is in no entry up to here
};

// A connection wants a lock of the cluster (cache/locks.h). Times are of Env::now().
struct LockWish {
  std::string key;
  std::uint64_t connection = 0;  // whose lock it will be: unique among the connections that use this node
  base::Micros ttl = 0;          // 0: until it is unlocked, or the connection is gone
  base::Micros wait_until = 0;   // 0: only if it is free now
  base::Micros deadline = 0;     // for an answer of the cluster, waiting for the lock not counted
};
// What a listening connection hears next.
struct Delivery {
  std::string topic;
  cache::SharedMessage message;  // null: some were lost here, because nobody fetched them
  std::uint64_t lost = 0;        // so many
};

class KeyValues;

enum class Force : std::uint8_t {
  kExplain,
  kDo,
  kFirstStartOnly,  // kDo where no data can be left behind, and the answer is ""; elsewhere kExplain
};

// What a backup begins with: everything up to `catalogue.at`. The rest is in the log.
struct BackupRecord {
  Catalogue catalogue;
  std::string shared;  // path of the file of the shared state (cache/saved.h); empty: nothing was in it
};

// As the age of what a read has seen: the first entry, which is older than every write.
inline constexpr base::Index kAgeUnknown{1};

class Node : public vfs::OwnerGate, public base::TransportHandler {
 public:
  // Start-up, blocking, before the lanes run: data directory, identity (R10), log, meta, catalogue, databases (recovery by digest).
  // kOwned, kCorrupt, kForeignWrite (that database only: it is marked, the node starts), kIo, kPermission, kConfig.
  static base::Result<std::unique_ptr<Node>> open(Parts parts, Config config);
  ~Node() override = default;

  // Identity, for the handshake.
  virtual base::Member self() const = 0;
  virtual std::uint64_t boot_nonce() const = 0;
  // Once, after open(): images and executors need the node as their gate, so they come second. Recovers the databases. Blocking.
  virtual base::Status attach(pages::ImageFactory& images, ExecutorFactory& executors, base::Transport* transport) = 0;
  // Starts ticking, connecting, bootstrapping. Any thread, once.
  virtual void start() = 0;
  // Refuses new work, fails waiters, sync points, seals the log. `done` on the loop lane; the caller then stops the lanes.
  virtual void stop(std::function<void()> done) = 0;

  // --- any thread; `done` on the loop lane, exactly once -------------------------------------------------------------------
  // hql_execute and its family. `database` by name; created on the leader when missing. Forwarded to the leader, exactly once (R7),
  // answered when this node has applied the result (read your writes).
  virtual void execute_for(vfs::Client client, const std::string& database, base::Bytes body, base::Micros deadline,
                           std::function<void(base::Result<ExecuteReply>)> done) = 0;
  void execute(const std::string& database, base::Bytes body, base::Micros deadline,
               std::function<void(base::Result<ExecuteReply>)> done) {
    execute_for({}, database, std::move(body), deadline, std::move(done));
  }
  // --- caches, counters, locks, messages (cache/) ---
  // Runs a command at its place in the log, exactly once. Errors are those of the command (kFull, kLockLost, ...) or of the way there, as for
  // execute().
  virtual void apply(cache::Command command, base::Micros deadline,
                     std::function<void(base::Result<cache::Applied>)> done) = 0;
  // The same for a caller who may outlive this run of the node. A ticket serves one command, until `deadline`; else kTimeout.
  virtual void reserve_command(base::Micros deadline, std::function<void(CommandTicket)> done) = 0;
  virtual void apply_reserved(cache::Command command, CommandTicket ticket, base::Micros deadline,
                              std::function<void(base::Result<cache::Applied>)> done) = 0;
  // What became of the command with a ticket of an earlier run. Nothing: it is not applied, and never will be. After an error that is not known.
  using FoundCommand = std::function<void(base::Result<std::optional<cache::Applied>>)>;
  virtual void find_command(CommandTicket ticket, base::Micros deadline, FoundCommand done) = 0;
  // Call it when apply() has answered. Waits until the databases of this node have what was committed before the command.
  // kCommitted: they do not have it by the deadline.
  virtual void follow(const cache::Command& command, base::Micros deadline, std::function<void(base::Status)> done) = 0;
  // An entry of a cache, or a counter (`cache` empty), in step with the rows of its transaction (R19). Null: there is none.
  // kTimeout: the rows are not there by the deadline. If nothing is to wait for, `done` is called inside the call.
  virtual void read_entry(const std::string& cache, const std::string& key, base::Micros deadline,
                          std::function<void(base::Result<cache::SharedEntry>)> done) = 0;
  // The same for all entries of `cache`; without a cache, for statistics of the whole state. `look` reads the state. It
  // may be called more than once, and its last call counts.
  virtual void read_many(std::optional<std::string> cache, base::Micros deadline,
                         std::function<void(cache::State&)> look, std::function<void(base::Status)> done) = 0;
  // Joined commands that the state has refused since the start of this node. Any thread.
  virtual std::uint64_t failed_commands() = 0;
  // The fencing token, once the databases of this node have everything up to the grant; nothing: somebody else holds the
  // lock. kTimeout: the databases did not get there in time, and the lock is released.
  virtual void lock(LockWish wish, std::function<void(base::Result<std::optional<std::uint64_t>>)> done) = 0;
  // From the next message on. kFull: too many topics.
  virtual void listen(std::uint64_t connection, const std::string& topic, std::function<void(base::Status)> done) = 0;
  virtual void unlisten(std::uint64_t connection, const std::string& topic, std::function<void(base::Status)> done) = 0;
  // The next message, once the databases of this node have everything that came before it; nothing: none came until `deadline`.
  virtual void poll(std::uint64_t connection, base::Micros deadline,
                    std::function<void(base::Result<std::optional<Delivery>>)> done) = 0;
  // Its lock() or poll() that waits is answered now, with nothing.
  virtual void stop_waiting(std::uint64_t connection) = 0;
  // Its locks are free, its places in queues are given up, and nobody listens.
  virtual void connection_closed(std::uint64_t connection) = 0;

  virtual void drop_database(const std::string& name, base::Micros deadline,
                             std::function<void(base::Status)> done) = 0;
  // to = 0: the best one. done when this node sees the new leader.
  virtual void transfer_leader(base::NodeId to, base::Micros deadline,
                               std::function<void(base::Result<base::NodeId>)> done) = 0;
  // Adds, removes, promotes or demotes one member, by the leader. done when the committed configuration is so; a node that is added
  // then learns, and votes by itself when it has caught up. kMisuse, kNotFound: why it cannot be, and nothing was changed.
  virtual void change_member(MemberOrder order, base::Micros deadline, std::function<void(base::Status)> done) = 0;
  // Gets a linearizable index (ReadIndex). `done` is called when this node has applied it for every database.
  virtual void barrier(base::Micros deadline, std::function<void(base::Result<base::Index>)> done) = 0;
  // Also for everything that was known to be committed when the node started.
  virtual void wait_applied(base::Index index, base::Micros deadline, std::function<void(base::Status)> done) = 0;
  // What a read from now on has at least, in any database: applied(), or kAgeUnknown while a database has stopped.
  [[nodiscard]] virtual base::Index readable() = 0;
  // barrier() and wait_applied() pass over a database that has stopped. This waits until that database ("": every one) has `index`,
  // also for its repair. kTimeout.
  virtual void wait_readable(const std::string& database, base::Index index, base::Micros deadline,
                             std::function<void(base::Status)> done) = 0;
  virtual void wait_healthy(base::Micros deadline, std::function<void(base::Status)> done) = 0;
  // Sync points of all databases; the index up to which SQLite's own files are durable.
  virtual void snapshot(std::function<void(base::Result<base::Index>)> done) = 0;
  // Drops log entries that nobody needs, keeping at least the last `keep`; the new floor: the last entry that is gone. What a member
  // lacks stays, and so does what follows `read`: continuous backup and streams of changes have read that far.
  virtual void compact(std::uint64_t keep, base::Index read, std::function<void(base::Result<base::Index>)> done) = 0;
  // While this node's databases are made again from a backup, clients wait before they open one or run hql_execute() (node/apply/door.h).
  virtual void close_door() = 0;
  virtual void open_door() = 0;

  // --- for a backup of this node (server/backup/source.h) ---
  // The newest record, which is at least as new as everything that is applied now. The log after it and its file stay until end_backup().
  // One backup at a time; whoever begins it ends it, also when it got no answer.
  virtual void begin_backup(std::function<void(base::Result<BackupRecord>)> done) = 0;
  virtual void end_backup() = 0;
  // A state of one database, newer than the record. kNotFound: it was dropped, or has stopped here. kBusy: try again.
  virtual void view_database(base::DatabaseId db,
                             std::function<void(base::Result<std::shared_ptr<pages::PageView>>)> done) = 0;
  // Committed entries with their payloads, from `first` on: about `bytes_max` bytes, but at least one if there is any.
  // kNotFound: the log does not go back so far any more. Works after a clean stop() too, as long as the lanes run.
  virtual void read_committed(base::Index first, std::size_t bytes_max,
                              std::function<void(base::Result<std::vector<base::Entry>>)> done) = 0;

  // `hiqlite bootstrap --force`: forms the cluster without the nodes that are missing, or takes it over when its majority is lost (ARCHITECTURE 6.2).
  // Says for people what is done and what may be lost; kExplain changes nothing. kMisuse: not the time, or not the node, to do this.
  virtual void force_bootstrap(Force how, std::function<void(base::Result<std::string>)> done) = 0;

  // --- for server/activity/; loop lane, and without a quorum too ---
  virtual void visit_requests(const RequestVisitor& visit) = 0;
  // On the leader. Returns the term in which the request is refused with `why`. 0: the request is answered, or proposed.
  virtual base::Term cancel_request(const base::Origin& request, const base::Error& why) = 0;
  // On the request's own node, which may have missed that refusal. False: a later leader may have the request.
  virtual bool confirm_cancel(const base::Origin& request, base::Term term, const base::Error& why) = 0;
  // False: that node is not connected, or of a release without such messages.
  virtual bool send_activity(base::NodeId to, base::ByteView message) = 0;
  virtual void on_activity(std::function<void(base::NodeId from, base::ByteView message)> hear) = 0;

  // Any thread, a consistent copy.
  virtual NodeStatus status() = 0;
  // The store that needs no leader (node/key_values.h). After attach(), any thread.
  virtual KeyValues& key_values() = 0;
  // Up to `max` of them, in the order of their ids, behind `after` (0: from the first on). Any thread.
  virtual std::vector<DatabaseStatus> databases(base::DatabaseId after, std::size_t max) = 0;
  // The shared state as applied here, for reading, from any thread and for as long as the pointer is kept.
  virtual std::shared_ptr<cache::State> shared() = 0;
  // The last log entry whose effect this node has decided. Its databases may still lack it. Any thread.
  virtual base::Index decided() = 0;
  // What replicated time (R17) is about now. The state itself knows only the time of the last entry. Any thread.
  virtual base::Micros replicated_now() = 0;
  virtual std::vector<Event> events(std::uint64_t since) = 0;
  // Any thread: adds an event of whoever runs the node.
  virtual void note(std::string kind, std::string text) = 0;
  // Any thread: what this node says of itself to all that are connected, as JSON for people; and what each of them has said last.
  virtual void tell_vitals(const std::string& word) = 0;
  virtual std::map<base::NodeId, std::string> peer_vitals() const = 0;
  virtual raft::Status raft_status() = 0;
  virtual const Config& config() const = 0;
  // The same with the present settings of the cluster. Any thread.
  virtual std::shared_ptr<const Config> live_config() const = 0;
  // As far as this node has come in the log. Only find_database() can tell that a database does not exist.
  virtual std::optional<base::DatabaseId> database_id(const std::string& name) = 0;
  // Whether connections may use the image of that database. While a snapshot or a repair is installed, an image exists before it has its
  // content, and before the node knows its database. Any thread.
  virtual bool may_open(const std::string& name, base::DatabaseId db) = 0;
  // A task of the lane `lane` let a standard exception out (out of memory): what it worked on is half done. The node is at its end as with a
  // failed log (R13): from this call on it votes, acknowledges and answers nothing more, and every later call says why. Any thread; needs
  // little memory itself, and without that it is mute all the same.
  virtual void lane_failed(const std::string& lane, const std::string& what) noexcept = 0;
  // The transport refused a peer, or was refused by one: shown as last_error and in the events. Loop lane.
  virtual void peer_trouble(const base::Error& why) = 0;
};

}  // namespace node
