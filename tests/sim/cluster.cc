// The simulated cluster (cluster.h).
#include "tests/sim/cluster.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "node/cluster/hello.h"
#include "node/forward/first_page.h"
#include "node/invariants.h"

namespace sim {
namespace {

using base::Micros;
using base::NodeId;

constexpr std::uint64_t kSampleSteps = 37;  // nodes are asked for their status every so many tasks
constexpr std::uint64_t kEventSteps = 40 * kSampleSteps;

// Shows every frame that a node sends to the invariants. What is left of a process that was killed in this very task sends nothing.
class TapTransport final : public base::Transport {
 public:
  TapTransport(std::unique_ptr<base::Transport> inner, const SimLane& loop, Invariants& invariants)
      : inner_(std::move(inner)), loop_(loop), invariants_(invariants) {}
  void start(base::TransportHandler& handler) override { inner_->start(handler); }
  void set_peers(const std::vector<base::PeerAddress>& peers) override { inner_->set_peers(peers); }
  bool send(NodeId peer, base::Channel channel, base::SharedBytes frame) override {
    if (loop_.alive()) invariants_.sent(loop_.node(), *frame);
    return inner_->send(peer, channel, std::move(frame));
  }
  void disconnect(NodeId peer) override { inner_->disconnect(peer); }

 private:
  std::unique_ptr<base::Transport> inner_;
  const SimLane& loop_;
  Invariants& invariants_;
};

// What of SimNetwork's wild faults the product survives by what its frames say. Raft messages name both members and their term, forwarded
// requests their origin. Bootstrap frames name no incarnation: that they come over the sender's own connection tells whose they are. Control
// requests are not remembered by the leader, and the asker counts the refusals: they rest on a transport that doubles nothing.
Tolerance tolerance_of(base::ByteView bytes) {
  const auto frame = node::parse_frame(bytes);
  if (!frame) return {};
  switch (frame->kind) {
    case node::FrameKind::kRaft:
    case node::FrameKind::kForward:
    case node::FrameKind::kForwardReply:
    case node::FrameKind::kCopy:
    case node::FrameKind::kCopyReply:
    case node::FrameKind::kLease:
    case node::FrameKind::kProposal:
    case node::FrameKind::kProposalRefusal:
    case node::FrameKind::kKeyValues:
    case node::FrameKind::kReadLease:
    case node::FrameKind::kRenewal:
      return {.lost = true, .doubled = true, .overtaken = true, .belated = true};
    case node::FrameKind::kBootstrap:
    case node::FrameKind::kSuperseded:
    case node::FrameKind::kLogEnd:
      return {.lost = true, .doubled = true, .overtaken = true, .belated = false};
    case node::FrameKind::kAnnouncement:
    case node::FrameKind::kActivity:
      return {};
    case node::FrameKind::kControl:
    case node::FrameKind::kControlReply:
      return {.lost = true, .doubled = false, .overtaken = true, .belated = false};
  }
  return {};
}

std::uint64_t copies_of(node::Node& node) {
  const auto events = node.events(0);
  return static_cast<std::uint64_t>(std::count_if(events.begin(), events.end(), [](const node::Event& event) {
    return event.kind == "copy" && event.text.starts_with("snapshot installed");
  }));
}

}  // namespace

Cluster::Cluster(Options options)
    : options_(options), scheduler_(options.seed), network_(scheduler_, options.seed ^ 0x6e6574) {
  for (int i = 1; i <= options_.nodes + options_.spares; ++i) {
    Host& host = hosts_[NodeId(static_cast<std::uint64_t>(i))];
    host.id = NodeId(static_cast<std::uint64_t>(i));
    host.in_use = i <= options_.nodes;
    host_ids_.push_back(host.id);
    set_read_lease(host.id, options_.read_lease_ms);
    DiskOptions disk;
    host.disk = std::make_unique<SimDisk>(options_.seed * 1000 + static_cast<std::uint64_t>(i), disk);
    host.disk->on_crash([this, id = host.id] {
      log("node " + std::to_string(id.value) + " crashes at a disk operation");
      leases_.machine_stops(id);
      scheduler_.kill(id);
      bury(this->host(id));
    });
    host.log = std::make_unique<LogWatch>(
        "/data/log", options_.log_sync == "immediate" ? LogWatch::Sync::kEveryBatch : LogWatch::Sync::kInterval);
    invariants_.watch(host.id, *host.log);
    host.disk->on_changed([this, id = host.id](DiskOp op, const std::string& path, const SimFile& file) {
      this->host(id).log->changed(op, path, file,
                                  [this, id](const LogImage::Entry& entry) { invariants_.stored(id, entry); });
    });
  }
  for (auto& [id, host] : hosts_) {
    network_.set_address(id, address(id));
    for (const NodeId other : ids()) host.nodes.push_back(listed(other));
  }
  NetworkOptions network = network_.options();
  network.tolerates = tolerance_of;
  network_.set_options(std::move(network));
  scheduler_.after_step([this] { after_step(); });
}

Cluster::~Cluster() {
  for (auto& [id, host] : hosts_) {
    if (!host.process) continue;
    scheduler_.kill(id);
    bury(host);
  }
  graves_.clear();
}

void Cluster::log(const std::string& line) {
  if (!options_.trace) return;
  std::printf("%10.4f %s\n", static_cast<double>(scheduler_.now()) / 1e6, line.c_str());
}

std::vector<NodeId> Cluster::ids() const {
  std::vector<NodeId> out;
  for (const auto& [id, host] : hosts_)
    if (host.in_use) out.push_back(id);
  return out;
}

std::vector<NodeId> Cluster::spares() const {
  std::vector<NodeId> out;
  for (const auto& [id, host] : hosts_)
    if (!host.in_use) out.push_back(id);
  return out;
}

void Cluster::use(NodeId id, const std::vector<NodeId>& others) {
  Host& host = this->host(id);
  CHECK(!host.process);
  host.disk->wipe();
  host.in_use = true;
  host.nodes.clear();
  for (const NodeId other : others)
    if (other != id) host.nodes.push_back(listed(other));
  host.nodes.push_back(listed(id));
}

void Cluster::retire(NodeId id) {
  stop(id, Stop::kKill);
  host(id).in_use = false;
}

void Cluster::move(NodeId id) {
  Host& host = this->host(id);
  CHECK(!host.process);
  ++host.moves;
  network_.set_address(id, address(id));
  for (node::NodeAddress& node : host.nodes)
    if (node.id == id) node = listed(id);
  log("node " + std::to_string(id.value) + " moves to " + address(id));
}

void Cluster::change_member(NodeId by, const node::MemberOrder& order, Micros timeout) {
  constexpr Micros kFramesMax = 4 * base::kSecond;
  constexpr const char* kActs[] = {"", "add", "remove", "promote", "demote"};
  const std::string what = std::string(kActs[static_cast<int>(order.act)]) + " node " + std::to_string(order.id.value);
  log("operator, by node " + std::to_string(by.value) + ": " + what);
  const std::size_t number = orders_until_.size();
  orders_until_.push_back(scheduler_.now() + timeout + kFramesMax);
  node::Node* const node = this->node(by);
  node->change_member(order, node->now() + timeout, [this, what, number](const base::Status& done) {
    if (done) ++member_changes_;
    orders_until_[number] = scheduler_.now() + (done ? base::kSecond : kFramesMax);
    log("operator: " + what + ": " + (done ? "done" : base::to_string(done.error())));
  });
}

bool Cluster::members_may_change() const {
  return std::any_of(orders_until_.begin(), orders_until_.end(),
                     [now = scheduler_.now()](Micros until) { return now < until; });
}

std::string Cluster::address(NodeId id) const {
  return "sim" + std::to_string(host(id).moves) + ":" + std::to_string(id.value);
}

node::NodeAddress Cluster::listed(NodeId id) const {
  return {id, address(id), "sim:" + std::to_string(100 + id.value)};
}

void Cluster::set_read_lease(NodeId id, std::optional<int> ms) {
  host(id).read_lease_ms = ms;
  leases_.allow(ms.value_or(0) * base::kMillisecond);
}

node::Config Cluster::config_of(NodeId id) const {
  node::Config config;
  config.node_id = id;
  config.data_dir = "/data";
  config.wal_size = options_.wal_size;
  config.log_keep = options_.log_keep;
  config.log_sync = options_.log_sync;
  config.transaction_timeout_ms = options_.transaction_timeout_ms;
  config.idle_transaction_timeout_ms = 0;
  config.election_timeout_ms = options_.election_timeout_ms;
  config.format_max = host(id).format_max;
  config.read_lease_ms = host(id).read_lease_ms.value_or(config.read_lease_ms);
  config.heartbeat_ms = options_.heartbeat_ms;
  config.commit_timeout_ms = options_.commit_timeout_ms;
  config.session_timeout_ms = 3000;
  config.cache_size_max = options_.cache_size_max;
  config.cache_full = options_.cache_full;
  config.databases_max = options_.databases_max;
  if (options_.rot) config.scrub_interval_ms = 2000;
  if (options_.nodes > 1) config.nodes = host(id).nodes;
  return config;
}

void Cluster::start(NodeId id) {
  Host& host = this->host(id);
  if (host.process || host.starting || !host.in_use) return;
  host.starting = true;
  scheduler_.lane(id, "main").post([this, id] { boot(this->host(id)); });
}

void Cluster::start_all() {
  for (const NodeId id : ids()) start(id);
}

void Cluster::boot(Host& host) {
  host.starting = false;
  host.error.clear();
  ++host.boots;
  const NodeId id = host.id;
  log("node " + std::to_string(id.value) + " starts");
  host.process = std::make_unique<Process>();
  host.seen_event = 0;
  Process& process = *host.process;
  process.env = host.disk->boot(&scheduler_.clock(id));
  SimLane& loop = scheduler_.lane(id, "loop");
  node::Parts parts{process.env.get(),
                    &loop,
                    &scheduler_.lane(id, "log"),
                    &scheduler_.lane(id, "apply"),
                    &scheduler_.lane(id, "maintenance"),
                    host.format};
  parts.knows_lease_time = host.read_lease_ms.has_value();
  ImageParts image;
  image.env = process.env.get();
  image.loop = parts.loop;
  image.apply = parts.apply;
  image.maintenance = parts.maintenance;
  image.sql = &scheduler_.lane(id, "sql");
  image.dir = "/data/db";
  image.chain_one_in = options_.chain_one_in;
  image.seed = options_.seed ^ host.boots << 8 ^ id.value;
  image.published = [this, id](base::DatabaseId db, base::LogId at, std::uint64_t digest) {
    invariants_.published(id, db, at, digest);
    if (is_workload_database(id, db)) leases_.published(db, at.index);
  };
  image.acknowledged = [this, id](base::DatabaseId db, base::LogId at) {
    if (is_workload_database(id, db)) leases_.acknowledged(db, at.index);
  };
  image.rot = options_.rot;
  image.counts = &pipeline_counts_;
  image.breach = [this, id](const std::string& what) {
    invariants_.breach("node " + std::to_string(id.value) + ": " + what);
  };
  process.images = std::make_unique<SimImages>(std::move(image));
  process.executors = std::make_unique<SimExecutors>(*process.images, *process.env, loop, scheduler_.lane(id, "sql"),
                                                     options_.commit_timeout_ms * base::kMillisecond * 4 / 5);
  const auto fail = [&](const base::Error& error) {
    if (host.process == nullptr) return;  // it crashed meanwhile
    host.error = base::to_string(error);
    log("node " + std::to_string(id.value) + " does not start: " + host.error);
    scheduler_.kill(id);
    host.disk->kill_process();
    bury(host);
  };
  auto opened = node::Node::open(parts, config_of(id));
  if (host.process == nullptr) return;
  if (!opened) {
    fail(opened.error());
    return;
  }
  process.node = std::move(*opened);
  process.images->set_gate(process.node.get());
  host.life = process.node->self().incarnation;
  for (const node::Event& event : process.node->events(0)) log("  " + event.kind + ": " + event.text);
  base::PeerInfo self;
  self.id = id;
  self.incarnation = process.node->self().incarnation;
  self.boot_nonce = process.node->boot_nonce();
  if (options_.nodes > 1)
    process.transport = std::make_unique<TapTransport>(network_.attach(self, loop), loop, invariants_);
  const base::Status attached = process.node->attach(*process.images, *process.executors, process.transport.get());
  if (host.process == nullptr) return;
  if (!attached) {
    fail(attached.error());
    return;
  }
  for (const node::Event& event : process.node->events(0)) {
    if (event.kind != "ahead_of_log") continue;
    ++found_ahead_;
    log("node " + std::to_string(id.value) + ": " + event.text);
    if (event.text.find("beyond the end of the log") != std::string::npos)
      invariants_.breach("node " + std::to_string(id.value) + ": " + event.text);
  }
  // A damaged log promises less than its bytes: such a node's frames are not held against it.
  if (!host.log->opened(*process.env))
    log("node " + std::to_string(id.value) + ": its log is damaged, its promises are not checked");
  process.node->start();
}

// The process is dead. Its objects may be on the stack: they are destroyed after the running task.
void Cluster::bury(Host& host) {
  host.starting = false;
  host.log->forget();
  if (!host.process) return;
  if (host.process->node) {
    look_at_events(host);
    copies_ += copies_of(*host.process->node);
  }
  graves_.push_back(std::move(host.process));
  lost_operations(host.id);
}

// The write leases see to it that every transaction is made on the one before. The parent rule (R6) is there for the day on which they do not: then
// nothing is lost, but somebody has worked for nothing.
void Cluster::look_at_events(Host& host) {
  for (const node::Event& event : host.process->node->events(host.seen_event)) {
    host.seen_event = event.sequence;
    if (event.kind == "void" && event.text.find(" the last transaction") != std::string::npos)
      invariants_.breach("the leases let two transactions race: node " + std::to_string(host.id.value) + ", " +
                         event.text);
  }
}

std::uint64_t Cluster::copies() const {
  std::uint64_t all = copies_;
  for (const auto& [id, host] : hosts_)
    if (host.process && host.process->node) all += copies_of(*host.process->node);
  return all;
}

void Cluster::lost_operations(NodeId id) {
  for (auto& [number, op] : ops_)
    if (op.node == id && op.state == OpState::kPending) set_state(op, OpState::kUnknown);
  for (auto& [name, other] : others_) {
    if (other.node != id) continue;
    if (other.created == OpState::kPending) other.created = OpState::kUnknown;
    if (other.dropped == OpState::kPending) other.dropped = OpState::kUnknown;
  }
}

void Cluster::stop(NodeId id, Stop how) {
  Host& host = this->host(id);
  log("node " + std::to_string(id.value) +
      (how == Stop::kKill   ? " is killed"
       : how == Stop::kWipe ? " is wiped"
                            : " loses power"));
  network_.set_death(id, how == Stop::kKill ? Death::kReset : Death::kSilent);
  how == Stop::kKill ? leases_.owner_ends(id) : leases_.machine_stops(id);
  scheduler_.kill(id);
  bury(host);
  switch (how) {
    case Stop::kKill:
      host.disk->kill_process();
      break;
    case Stop::kPowerCut:
      host.disk->power_cut();
      break;
    case Stop::kWipe:
      host.disk->wipe();
      host.life = {};
      lost_at_ = scheduler_.now();
      break;
  }
}

bool Cluster::stop_cleanly(NodeId id) {
  if (!up(id)) return false;
  auto done = std::make_shared<bool>(false);  // shared with the callback
  node(id)->stop([done] { *done = true; });
  run_until([done] { return *done; }, 5 * base::kSecond);
  if (!*done) return false;
  Host& host = this->host(id);
  leases_.owner_ends(id);
  scheduler_.kill(id);
  host.process->env->shut_down();
  bury(host);
  return true;
}

void Cluster::freeze_clock(NodeId id) {
  host(id).frozen = true;
  scheduler_.set_clock_rate(id, 1000);
}

void Cluster::thaw_clock(NodeId id, std::int64_t rate_ppm) {
  host(id).frozen = false;
  scheduler_.set_clock_rate(id, rate_ppm);
}

// The others are only created and dropped.
bool Cluster::is_workload_database(NodeId id, base::DatabaseId db) const {
  return std::any_of(std::begin(kDatabases), std::end(kDatabases), [&](const char* name) {
    const SimImage* const found = image(id, name);
    return found != nullptr && found->id() == db;
  });
}

bool Cluster::up(NodeId id) const { return host(id).process != nullptr && host(id).process->node != nullptr; }
node::Node* Cluster::node(NodeId id) const { return up(id) ? host(id).process->node.get() : nullptr; }
SimImage* Cluster::image(NodeId id, const std::string& database) const {
  return up(id) ? host(id).process->images->find(database) : nullptr;
}
bool Cluster::exists(const std::string& database) const {
  return std::any_of(hosts_.begin(), hosts_.end(),
                     [&](const auto& host) { return image(host.first, database) != nullptr; });
}
std::string Cluster::start_error(NodeId id) const { return host(id).error; }

void Cluster::after_step() {
  graves_.clear();
  for (const auto& [id, host] : hosts_)
    if (host.process && host.process->node) node::check_invariants(*host.process->node);
  leases_.check();
  if (each_step_) each_step_();
  for (const auto& [id, host] : hosts_)
    if (host.process) host.process->images->check_invariants();
  if (scheduler_.steps() % kSampleSteps != 0) return;
  for (auto& [id, host] : hosts_) {
    if (!host.process || !host.process->node) continue;
    invariants_.sampled(id, host.process->node->raft_status(), host.process->node->status());
    if (scheduler_.steps() % kEventSteps == 0) look_at_events(host);
  }
}

NodeId Cluster::leader() const {
  NodeId found;
  base::Term term;
  for (const auto& [id, host] : hosts_) {
    if (!up(id)) continue;
    const node::NodeStatus status = host.process->node->status();
    if (status.role != "leader" || status.state != "healthy" || status.term < term) continue;
    term = status.term;
    found = id;
  }
  return found;
}

bool Cluster::healthy(NodeId id) const { return up(id) && node(id)->status().state == "healthy"; }

bool Cluster::all_healthy() const {
  const auto all = ids();
  return std::all_of(all.begin(), all.end(), [this](NodeId id) { return healthy(id); });
}

bool Cluster::form(Micros within) {
  start_all();
  return run_until([this] { return leader() && all_healthy(); }, within);
}

bool Cluster::wait_for_outcomes(Micros within) {
  return run_until([this] { return count(OpState::kPending) == 0; }, within);
}

bool Cluster::level() const {
  const auto all = ids();
  base::Index highest;
  for (const NodeId id : all)
    if (up(id)) highest = std::max(highest, node(id)->status().commit_index);
  return std::all_of(all.begin(), all.end(),
                     [&](NodeId id) { return up(id) && node(id)->status().applied_index >= highest; });
}

bool Cluster::logs_are_short() const {
  const std::uint64_t most = options_.log_keep + 4 * options_.wal_size;
  const auto all = ids();
  return std::all_of(all.begin(), all.end(), [&](NodeId id) { return node(id)->status().log_bytes <= most; });
}

bool Cluster::run_until(const std::function<bool()>& condition, Micros within) {
  return scheduler_.run_until([&] { return !invariants_.breach().empty() || condition(); },
                              scheduler_.now() + within) &&
         condition();
}

std::uint64_t Cluster::new_op(NodeId id, const std::string& database) {
  ++counts_[static_cast<std::size_t>(OpState::kPending)];
  ops_[++last_op_] = {OpState::kPending, id, host(id).boots, "", database};
  return last_op_;
}

void Cluster::set_state(Op& op, OpState state) {
  --counts_[static_cast<std::size_t>(op.state)];
  ++counts_[static_cast<std::size_t>(state)];
  if (state == OpState::kAcked && op.database == kDatabase) ++acked_;
  op.state = state;
}

void Cluster::settle(std::uint64_t number, OpState state, const std::string& error) {
  Op& op = ops_.at(number);
  if (op.state != OpState::kPending) return;  // its process died first
  set_state(op, state);
  op.error = error;
  if (state != OpState::kAcked) log("operation " + std::to_string(number) + ": " + error);
}

std::uint64_t Cluster::write(NodeId id, Micros timeout, const Besides& besides) {
  const std::uint64_t number = new_op(id, besides.database);
  node::Node* node = this->node(id);
  CHECK(node != nullptr);
  const base::Bytes joined = besides.joined ? besides.joined(number) : base::Bytes();
  node->execute(besides.database, encode_request(RequestKind::kWrite, number, joined), node->now() + timeout,
                [this, number, id, besides](const base::Result<node::ExecuteReply>& reply) {
                  if (reply) {
                    // Read your own write: this node has it now. (A connection to a database that has stopped gets an error instead.)
                    const SimImage* image = this->image(id, besides.database);
                    if (image != nullptr && image->sound()) {
                      const auto there = image->operations();
                      if (std::find(there.begin(), there.end(), number) == there.end())
                        invariants_.breach("operation " + std::to_string(number) + " is acknowledged on node " +
                                           std::to_string(id.value) + " and not in its database");
                    }
                    if (image != nullptr && is_workload_database(id, image->id()))
                      leases_.acknowledged(image->id(), reply->committed.index);
                    settle(number, OpState::kAcked, "");
                  } else if (reply.error().code == base::Code::kCommitted) {  // done, and not to be seen here yet
                    settle(number, OpState::kAcked, "");
                  } else {
                    const bool unknown = reply.error().code == base::Code::kUnknownOutcome;
                    settle(number, unknown ? OpState::kUnknown : OpState::kRefused, base::to_string(reply.error()));
                  }
                  if (besides.done) besides.done(op(number), reply ? base::Error() : reply.error());
                });
  return number;
}

void Cluster::read(NodeId id, Micros timeout) {
  node::Node* node = this->node(id);
  CHECK(node != nullptr);
  const std::size_t acked = acked_;
  node->execute(kDatabase, encode_request(RequestKind::kRead, 0), node->now() + timeout,
                [this, acked](const base::Result<node::ExecuteReply>& reply) {
                  if (!reply || reply->rows_lost) return;
                  base::Reader in(reply->body);
                  const std::uint64_t seen = in.u64();
                  // Linearizable: everything acknowledged before the read began is in what it saw.
                  if (seen < acked)
                    invariants_.breach("stale read: " + std::to_string(seen) + " operations seen, " +
                                       std::to_string(acked) + " were acknowledged before");
                });
}

std::uint64_t Cluster::local_write(NodeId id, Micros timeout, std::size_t count, const Besides& besides) {
  SimImage* image = this->image(id, besides.database);
  CHECK(image != nullptr);
  std::vector<std::uint64_t> numbers;
  for (std::size_t i = 0; i < count; ++i) numbers.push_back(new_op(id, besides.database));
  const auto answered = [this, numbers, done = besides.done](const LocalResult& result) {
    if (result.confirmed != 0) ops_.at(result.confirmed).confirmed = true;
    if (result.handed_out != 0) ops_.at(result.handed_out).handed_out = true;
    ops_.at(numbers.front()).computed_from = result.computed_from;
    for (const std::uint64_t number : numbers) {
      switch (result.outcome.kind) {
        case vfs::OutcomeKind::kCommitted:
          settle(number, OpState::kAcked, "");
          break;
        case vfs::OutcomeKind::kAbsent:
        case vfs::OutcomeKind::kNotApplied:
          settle(number, OpState::kRefused, base::to_string(result.outcome.error));
          break;
        case vfs::OutcomeKind::kUnknown:
          settle(number, OpState::kUnknown, base::to_string(result.outcome.error));
          break;
      }
    }
    if (done) done(op(numbers.back()), result.outcome.error);
  };
  LocalWork work;
  work.ops = numbers;
  work.deadline = node(id)->now() + timeout;
  if (besides.joined) work.joined = besides.joined(numbers.back());
  work.manner = besides.manner;
  image->transact(std::move(work), answered);
  return numbers.back();
}

bool Cluster::all_answered() const {
  return count(OpState::kPending) == 0 && std::none_of(others_.begin(), others_.end(), [](const auto& other) {
           return other.second.created == OpState::kPending || other.second.dropped == OpState::kPending;
         });
}

OpState Cluster::state_of(const base::Status& status) {
  if (status) return OpState::kAcked;
  return status.error().code == base::Code::kUnknownOutcome ? OpState::kUnknown : OpState::kRefused;
}

void Cluster::create_other(NodeId id, Micros timeout) {
  const std::string name = "other" + std::to_string(others_.size()) + ".db";
  others_[name] = {OpState::kPending, std::nullopt, id};
  node(id)->create_database(
      node::empty_database(name, {}, {}), node(id)->now() + timeout, [this, name](const auto& result) {
        Other& other = others_.at(name);
        if (other.created != OpState::kPending) return;
        other.created = state_of(result ? base::ok() : base::Status(result.error()));
        log(name + ": " + (result ? "created" : "not created: " + base::to_string(result.error())));
      });
}

void Cluster::drop_other(NodeId id, Micros timeout) {
  for (auto& [name, other] : others_) {
    if (other.created != OpState::kAcked || other.dropped) continue;
    other.dropped = OpState::kPending;
    other.node = id;
    node(id)->drop_database(name, node(id)->now() + timeout, [this, name = name](const base::Status& status) {
      Other& asked = others_.at(name);
      if (asked.dropped != OpState::kPending) return;
      asked.dropped = state_of(status);
      log(name + ": " + (status ? "dropped" : "not dropped: " + base::to_string(status.error())));
    });
    return;
  }
}

const char* Cluster::next_to_drop() const {
  for (const auto& [name, other] : others_)
    if (other.created == OpState::kAcked && !other.dropped) return name.c_str();
  return nullptr;
}

// What was answered is so on every node, and what was not is the same on all.
std::string Cluster::check_others() const {
  for (const auto& [name, other] : others_) {
    std::size_t there = 0;
    const std::vector<NodeId> all = ids();
    for (const NodeId id : all) there += node(id)->database_id(name) ? 1 : 0;
    const std::string found = " is on " + std::to_string(there) + " nodes, ";
    if (there != 0 && there != all.size()) return name + found + "and not on all";
    if (other.created == OpState::kPending || other.dropped == OpState::kPending) return name + " was never answered";
    if (there != 0 && other.created == OpState::kRefused) return name + found + "and its creation was refused";
    if (there != 0 && other.dropped == OpState::kAcked) return name + found + "and was dropped";
    if (there == 0 && other.created == OpState::kAcked && (!other.dropped || other.dropped == OpState::kRefused))
      return name + found + "and was created";
  }
  return "";
}

std::string Cluster::check_content() const {
  if (const std::string wrong = check_others(); !wrong.empty()) return wrong;
  for (const NodeId id : ids())
    for (const char* const database : kDatabases)
      if (const std::string wrong = check_content(id, database); !wrong.empty())
        return "node " + std::to_string(id.value) + ", " + database + ": " + wrong;
  return "";
}

std::string Cluster::check_content(NodeId id, const std::string& database) const {
  const SimImage* const image = this->image(id, database);
  const std::vector<std::uint64_t> history = image != nullptr ? image->operations() : std::vector<std::uint64_t>();
  std::map<std::uint64_t, int> times;
  for (const std::uint64_t op : history) ++times[op];
  for (const auto& [number, op] : ops_) {
    if (op.database != database) continue;
    const int seen = times.count(number) != 0 ? times[number] : 0;
    const std::string what = "operation " + std::to_string(number) + " of node " + std::to_string(op.node.value);
    if (seen > 1) return what + " was applied " + std::to_string(seen) + " times";
    if (op.state == OpState::kAcked && seen == 0) return what + " was acknowledged and is lost";
    if (op.confirmed && seen == 0) return "false result: it stems from " + what + ", which never committed (R23)";
    if (op.handed_out && seen == 0) return "dirty read: a program got " + what + ", which never committed (R23)";
    if (const auto at = op.computed_from; at && seen != 0 && (*at >= history.size() || history[*at] != number))
      return "lost update: " + what + " does not follow the " + std::to_string(*at) + " operations that it read";
    if (op.state == OpState::kRefused && seen != 0) return what + " was refused (" + op.error + ") and is there";
    if (op.state == OpState::kPending) return what + " was never answered";
    times.erase(number);
  }
  return times.empty() ? "" : "an operation that nobody asked for";
}

std::string Cluster::dump() const {
  std::string out;
  for (const auto& [id, host] : hosts_) {
    out += "node " + std::to_string(id.value) + ": ";
    if (!up(id)) {
      out += "down " + host.error + "\n";
      continue;
    }
    node::Node& node = *host.process->node;
    const node::NodeStatus status = node.status();
    out += status.state + " " + status.role + " term " + std::to_string(status.term.value) + " leader " +
           std::to_string(status.leader_id.value) + " commit " + std::to_string(status.commit_index.value) +
           " durable " + std::to_string(status.durable_index.value) + " applied " +
           std::to_string(status.applied_index.value) + " cluster " + base::hex16(status.cluster_id) + " " +
           status.last_error + "\n";
    for (const node::MemberStatus& member : status.members)
      out += "    member " + std::to_string(member.id.value) + " " + member.raft_addr + " " + member.role +
             (member.reachable ? "" : " unreachable") + " match " + std::to_string(member.match.value) + "\n";
    for (const node::DatabaseStatus& database : status.databases)
      out += "    " + database.name + " " + pages::to_string(database.image.state) + " applied " +
             std::to_string(database.image.applied.index.value) + " base " +
             std::to_string(database.image.base.index.value) + " writer '" + database.image.writer + "'\n";
    const auto events = node.events(0);
    for (std::size_t i = events.size() > 12 ? events.size() - 12 : 0; i < events.size(); ++i)
      out += "    " + events[i].kind + ": " + events[i].text + "\n";
  }
  return out;
}

}  // namespace sim
