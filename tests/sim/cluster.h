// Cluster: N real nodes (node::Node with its core, log, ledger and applier) over the simulated seams, in one thread and virtual time.
// Callers: the `sim` program and the tests of node/. The world lane (node 0) runs workload and faults.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/node.h"
#include "tests/sim/invariants.h"
#include "tests/sim/lease_watch.h"
#include "tests/sim/seams/sim_env.h"
#include "tests/sim/seams/sim_lane.h"
#include "tests/sim/seams/sim_transport.h"
#include "tests/sim/sim_executor.h"
#include "tests/sim/sim_image.h"

namespace sim {

inline constexpr const char* kDatabase = "app.db";
// Writers use it besides (tests/sim/writer_work.h).
inline constexpr const char* kSideDatabase = "side.db";
inline constexpr const char* kDatabases[] = {kDatabase, kSideDatabase};

// What became of an operation of the workload.
enum class OpState : std::uint8_t { kPending, kAcked, kRefused, kUnknown };

// What a write has besides its number, and who hears its outcome (nobody, when its node dies first).
struct Besides {
  std::function<base::Bytes(std::uint64_t number)> joined;  // cache/joined.h
  std::function<void(OpState, const base::Error&)> done;
  const char* database = kDatabase;
  Manner manner;  // of a local one
};

class Cluster {
 public:
  struct Options {
    std::uint64_t seed = 1;
    int nodes = 3;
    int spares = 0;  // more hosts, which are not in use at first
    bool trace = false;
    bool rot = false;  // disks change bytes, and nodes look for that every two seconds
    std::uint64_t wal_size = std::uint64_t{256} << 10;
    std::uint64_t log_keep = std::uint64_t{1} << 30;
    std::string log_sync = "immediate";
    int election_timeout_ms = 500;
    int heartbeat_ms = 50;
    int commit_timeout_ms = 5000;
    int transaction_timeout_ms = 60000;
    std::uint32_t chain_one_in = 0;  // ImageParts::chain_one_in
    std::uint64_t cache_size_max = std::uint64_t{256} << 20;
    std::string cache_full = "error";
    int databases_max = node::Config().databases_max;
    int read_lease_ms = node::Config().read_lease_ms;
  };
  explicit Cluster(Options options);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  Scheduler& scheduler() { return scheduler_; }
  SimNetwork& network() { return network_; }
  SimDisk& disk(base::NodeId id) { return *host(id).disk; }
  Invariants& invariants() { return invariants_; }
  [[nodiscard]] const Invariants& invariants() const { return invariants_; }
  [[nodiscard]] bool has_rot() const { return options_.rot; }
  LeaseWatch& leases() { return leases_; }
  // A virtual machine is paused, and its clock with it; afterwards the clock has this rate.
  void freeze_clock(base::NodeId id);
  void thaw_clock(base::NodeId id, std::int64_t rate_ppm);
  [[nodiscard]] bool clock_is_frozen(base::NodeId id) const { return host(id).frozen; }
  // Of all hosts, spares too.
  [[nodiscard]] const std::vector<base::NodeId>& hosts() const { return host_ids_; }
  // Of the hosts that are in use.
  [[nodiscard]] std::vector<base::NodeId> ids() const;
  [[nodiscard]] std::vector<base::NodeId> spares() const;
  // From now on start() starts it, with an empty disk and a configuration file that lists `others` with their present addresses.
  void use(base::NodeId id, const std::vector<base::NodeId>& others);
  // Its process ends for good. It is a spare then.
  void retire(base::NodeId id);
  // From its next start on it has another address, which its own file says and nobody else's.
  void move(base::NodeId id);
  // From its next start on it runs a program that understands formats up to this one.
  void install(base::NodeId id, base::Format format) { host(id).format = format; }
  // From its next start on its configuration has this `format_max`.
  void hold_format(base::NodeId id, int format_max) { host(id).format_max = format_max; }
  // From its next start on its configuration has this `read_lease_ms`. Nothing: it runs a release without that key.
  void set_read_lease(base::NodeId id, std::optional<int> ms);
  [[nodiscard]] std::string address(base::NodeId id) const;
  // The operator asks node `by`.
  void change_member(base::NodeId by, const node::MemberOrder& order, base::Micros timeout);
  // Whether such an order, or a frame with one, may still be under way: who loses a disk at this moment may lose the majority of the next members.
  [[nodiscard]] bool members_may_change() const;
  [[nodiscard]] std::uint64_t member_changes() const { return member_changes_; }  // that were carried out
  // What its disk holds of the log; not ready() where that is not known.
  [[nodiscard]] const LogWatch& log_of(base::NodeId id) const { return *host(id).log; }
  // Its disk has changed bytes: what it holds is not known, and its frames are not held against it, before it has started again.
  void distrust_disk(base::NodeId id) {
    host(id).log->forget();
    host(id).life = {};
    lost_at_ = scheduler_.now();
  }
  // A disk was lost so lately that the others may not know it yet.
  [[nodiscard]] bool lost_lately() const { return lost_at_ != 0 && scheduler_.now() - lost_at_ < 2 * base::kSecond; }
  // The life that its disk has (R10). {}: none, or that is not known.
  [[nodiscard]] base::Incarnation life(base::NodeId id) const { return host(id).life; }

  // A process of the node starts (in a task of its own). Nothing when one runs.
  void start(base::NodeId id);
  void start_all();
  enum class Stop : std::uint8_t { kKill, kPowerCut, kWipe };
  void stop(base::NodeId id, Stop how);
  // As a process that ends by itself: node::Node::stop(), then its lanes. True when it said that it is done.
  bool stop_cleanly(base::NodeId id);
  [[nodiscard]] bool up(base::NodeId id) const;
  // Another number for each process of the node; 0: none runs.
  [[nodiscard]] std::uint64_t process(base::NodeId id) const { return up(id) ? host(id).boots : 0; }
  [[nodiscard]] node::Node* node(base::NodeId id) const;
  [[nodiscard]] SimImage* image(base::NodeId id, const std::string& database = kDatabase) const;
  // Some node has it.
  [[nodiscard]] bool exists(const std::string& database) const;
  // The error of the last start that failed, "" when none did.
  [[nodiscard]] std::string start_error(base::NodeId id) const;

  // The node that leads and serves, or {}.
  [[nodiscard]] base::NodeId leader() const;
  [[nodiscard]] bool healthy(base::NodeId id) const;
  [[nodiscard]] bool all_healthy() const;
  bool run_until(const std::function<bool()>& condition, base::Micros within);
  // Starts the nodes that are down, and runs until one leads and all are healthy.
  bool form(base::Micros within = 30 * base::kSecond);
  // Runs until no write and no read of the workload is pending.
  bool wait_for_outcomes(base::Micros within = 30 * base::kSecond);
  // All nodes are up and have applied what any of them knows to be committed.
  [[nodiscard]] bool level() const;
  void run_for(base::Micros time) { scheduler_.run_for(time); }
  // Called after every task of the simulation.
  void each_step(std::function<void()> check) { each_step_ = std::move(check); }

  using Besides = sim::Besides;
  // A write through execute() on `id`; its number.
  std::uint64_t write(base::NodeId id, base::Micros timeout, const Besides& besides = {});
  void read(base::NodeId id, base::Micros timeout);
  // A local transaction on `id`, as a connection through the shim would make it.
  std::uint64_t local_write(base::NodeId id, base::Micros timeout, std::size_t count = 1, const Besides& besides = {});
  // Another database is created through `id`; one that is there, if any, is dropped. Asked of the leader by control requests.
  void create_other(base::NodeId id, base::Micros timeout);
  void drop_other(base::NodeId id, base::Micros timeout);
  // The name of the one that drop_other() would take; null: there is none.
  [[nodiscard]] const char* next_to_drop() const;
  [[nodiscard]] const PipelineCounts& pipeline_counts() const { return pipeline_counts_; }
  [[nodiscard]] OpState op(std::uint64_t number) const { return ops_.at(number).state; }
  [[nodiscard]] std::size_t count(OpState state) const { return counts_[static_cast<std::size_t>(state)]; }
  [[nodiscard]] bool all_answered() const;  // of operations, creations and drops
  // Databases that a start found ahead of their node's log.
  [[nodiscard]] std::uint64_t found_ahead() const { return found_ahead_; }
  // No log is longer than log_keep, but for its last segments, of which only whole ones go.
  [[nodiscard]] bool logs_are_short() const;
  // How often a node has taken over the databases of another one.
  [[nodiscard]] std::uint64_t copies() const;

  // Every node has the same bytes at the same index, and every operation happened as often as it was told. "" or what is wrong.
  std::string check_content() const;
  std::string dump() const;  // status and last events of every node, for people
  void log(const std::string& line);

 private:
  struct Process {
    std::unique_ptr<SimEnv> env;
    std::unique_ptr<SimImages> images;
    std::unique_ptr<SimExecutors> executors;
    std::unique_ptr<node::Node> node;
    std::unique_ptr<base::Transport> transport;
  };
  struct Host {
    base::NodeId id;
    std::unique_ptr<SimDisk> disk;
    std::unique_ptr<LogWatch> log;
    std::unique_ptr<Process> process;
    bool in_use = true;
    bool frozen = false;
    base::Incarnation life;
    int moves = 0;
    base::Format format = base::kFormatKnown;
    int format_max = UINT8_MAX;
    std::optional<int> read_lease_ms;
    std::vector<node::NodeAddress> nodes;  // as its configuration file says
    bool starting = false;
    std::string error;
    std::uint64_t boots = 0;
    std::uint64_t seen_event = 0;  // of the process
  };
  struct Op {
    OpState state = OpState::kPending;
    base::NodeId node;
    std::uint64_t boot = 0;
    std::string error;
    std::string database;
    bool confirmed = false;                    // LocalResult::confirmed of another one
    bool handed_out = false;                   // LocalResult::handed_out of another one
    std::optional<std::size_t> computed_from;  // of its LocalResult, for the first operation of a transaction
  };
  struct Other {  // a database besides kDatabase, each under a name of its own
    OpState created = OpState::kPending;
    std::optional<OpState> dropped;  // nothing: nobody asked
    base::NodeId node;               // who asked last
  };
  static OpState state_of(const base::Status& status);
  [[nodiscard]] std::string check_others() const;
  [[nodiscard]] std::string check_content(base::NodeId id, const std::string& database) const;
  [[nodiscard]] bool is_workload_database(base::NodeId id, base::DatabaseId db) const;
  void look_at_events(Host& host);
  Host& host(base::NodeId id) { return hosts_.at(id); }
  [[nodiscard]] const Host& host(base::NodeId id) const { return hosts_.at(id); }
  void boot(Host& host);
  void bury(Host& host);
  void lost_operations(base::NodeId id);
  void after_step();
  node::Config config_of(base::NodeId id) const;
  [[nodiscard]] node::NodeAddress listed(base::NodeId id) const;
  std::uint64_t new_op(base::NodeId id, const std::string& database);
  void settle(std::uint64_t number, OpState state, const std::string& error);
  void set_state(Op& op, OpState state);

  const Options options_;
  Scheduler scheduler_;
  SimNetwork network_;
  Invariants invariants_;
  LeaseWatch leases_{*this};
  std::map<base::NodeId, Host> hosts_;
  std::vector<base::NodeId> host_ids_;
  std::vector<std::unique_ptr<Process>> graves_;  // destroyed outside of their own tasks
  std::map<std::uint64_t, Op> ops_;
  std::map<std::string, Other> others_;
  std::uint64_t last_op_ = 0;
  std::array<std::size_t, 4> counts_{};  // of ops_, by their state
  std::size_t acked_ = 0;                // in kDatabase
  std::function<void()> each_step_;
  PipelineCounts pipeline_counts_;
  std::uint64_t found_ahead_ = 0;
  std::uint64_t member_changes_ = 0;
  std::vector<base::Micros> orders_until_;  // when nothing of an order is left, by its number
  base::Micros lost_at_ = 0;
  std::uint64_t copies_ = 0;  // by processes that have ended
};

}  // namespace sim
