// See owned_node.h. The order of the start: data directory, lanes, log and identity, address, databases, shim, socket,
// run. stop() goes backwards: a part is stopped before the parts that it calls.
#include "server/owned_node.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/fault.h"
#include "base/lane.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/os/mounts.h"
#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "base/text/json.h"
#include "base/version.h"
#include "exec/executor.h"
#include "exec/extensions.h"
#include "exec/joining.h"
#include "exec/kv_file.h"
#include "net/local/local_server.h"
#include "net/loop_lane.h"
#include "net/peer/tcp_transport.h"
#include "node/cluster/first_start_wait.h"
#include "node/key_values.h"
#include "node/loop_watch.h"
#include "node/read/lease_counter.h"
#include "node/storage/own_files.h"
#include "server/activity/cluster_activity.h"
#include "server/activity/node_activity.h"
#include "server/api/admin/vitals.h"
#include "server/api/admin/warnings.h"
#include "server/api_server.h"
#include "server/audit/members.h"
#include "server/cluster/blank_guard.h"
#include "server/cluster/steward.h"
#include "server/join/hint.h"
#include "server/join/token.h"
#include "server/mark.h"
#include "server/new_owner.h"
#include "server/service/answers.h"
#include "server/service/attached_writers.h"
#include "server/service/backup/live_backups.h"
#include "server/service/service.h"
#include "server/sql/sql_router.h"
#include "server/start/certificates.h"
#include "server/start/data_dir_access.h"
#include "server/start/data_dir_lock.h"
#include "server/start/hiqlite_data.h"
#include "server/start/inputs.h"
#include "server/start/live_secrets.h"
#include "server/start/own_name.h"
#include "server/start/protection.h"
#include "server/start/saved_settings.h"
#include "server/start/start_room.h"
#include "vfs/image/images.h"
#include "vfs/mapped/path_record.h"
#include "vfs/shim.h"

namespace server {
namespace {

using base::Status;

constexpr base::Micros kWritersMax =
    5 * base::kSecond;  // a transaction whose owner has gone ends with its next statement

constexpr base::Micros kLastAnswersMax = base::kSecond / 2;  // for HTTP clients to take their last answers

constexpr base::Micros kReactMax = base::kSecond;  // for statements that are interrupted

constexpr base::Micros kOpenMax = 3 * base::kSecond;  // for open transactions of attached processes

// A lane gives this signal once, and a thread waits for it. It is
// shared because the lane may give it after the thread stopped waiting.
struct Signal {
  base::Mutex mutex;
  base::CondVar changed;
  bool fired GUARDED_BY(mutex) = false;
  void fire() {
    const base::MutexLock lock(mutex);
    fired = true;
    changed.notify_all();
  }
  bool wait(base::Micros deadline) {
    const base::MutexLock lock(mutex);
    while (!fired)
      if (!changed.wait_until(mutex, deadline)) return fired;
    return true;
  }
};

// 0 with the default lease time, for which every release waits.
base::Micros long_lease_wait(node::Node& node) {
  if (node.status().members.empty()) return 0;  // also after a failed start, which leaves no shared state
  const base::Micros time = node::agreed_lease_time(*node.shared());
  return time > node::kReadLeaseTime ? node::wait_for_lease(time) : 0;
}

class RealNode final : public OwnedNode {
 public:
  explicit RealNode(DataDirLock lock) : data_dir_(lock.path()), lock_(std::move(lock)) {}
  ~RealNode() override { static_cast<void>(stop(base::posix_env().now())); }

  Status run(node::Config config);
  using OwnedNode::stop;
  Status stop(base::Micros deadline, base::Micros backup_grace) override;
  bool use(const std::function<void(node::Node&)>& work) override {
    const Use use(*this);
    if (use.held == nullptr) return false;
    work(*use.held);
    return true;
  }
  bool answer(std::uint64_t asker, base::ByteView request, Answered done) override {
    return use([&](node::Node&) { serve(service(), asker, request, std::move(done)); });
  }
  base::NodeId id() const override { return id_; }
  const std::string& data_dir() const override { return data_dir_; }

 private:
  // Counts one thread inside use(), until its work ends or throws.
  // stop() waits for these threads. `held` is null after stop().
  struct Use {
    explicit Use(RealNode& used) : owner(used) {
      const base::MutexLock lock(owner.use_mutex_);
      held = owner.used_;
      if (held != nullptr) ++owner.users_;
    }
    ~Use() {
      if (held == nullptr) return;
      const base::MutexLock lock(owner.use_mutex_);
      if (--owner.users_ == 0) owner.unused_.notify_all();
    }
    Use(const Use&) = delete;
    Use& operator=(const Use&) = delete;
    RealNode& owner;
    node::Node* held = nullptr;
  };
  // Called when a task of a lane throws. It stops the node, not the process (R2).
  base::ThreadLane::FailureHandler failure_of(const char* lane) {
    return [this, lane](const std::string& what) {
      // As long as there is no node, nothing runs on the lanes.
      if (node::Node* const node = failing_.load()) node->lane_failed(lane, what);
    };
  }
  [[nodiscard]] Service service() const {
    const auto api = [server = api_.get()] { return server->address(); };
    return {*node_,        *router_,         *writers_,     *backups_,  *steward_,          api,
            raft_trouble_, router_->watch(), api_->feeds(), *warnings_, *cluster_activity_, audit_};
  }
  [[nodiscard]] http::Readings readings() const;
  void tell_vitals_without_http();
  void watch_loop(base::Lane& lane);
  Status listen(const node::Config& config);
  void watch_secrets();
  [[nodiscard]] exec::ExecutorParams executor_params();
  [[nodiscard]] node::Parts node_parts(const node::Config& config, base::Lane& log);
  Status make_backups_and_steward();
  void write_node_json();
  void open_kv_file(const node::Config& config);
  Status serve_processes();
  void make_activity();
  void make_audit_log(const node::Config& config);
  void end_use();

  const std::string data_dir_;
  // Released by stop(). The object itself may live a little longer, because of a call in progress.
  std::optional<DataDirLock> lock_;
  base::NodeId id_;
  std::string raft_trouble_;
  LiveConfig live_;
  std::unique_ptr<net::LoopLane> loop_;
  std::unique_ptr<base::ThreadLane> log_;
  std::atomic<bool> loop_stalls_{false};
  std::unique_ptr<base::ThreadLane> apply_;
  std::unique_ptr<base::ThreadLane> maintenance_;
  base::Mutex use_mutex_;
  base::CondVar unused_;
  node::Node* used_ GUARDED_BY(use_mutex_) = nullptr;  // the same as node_, as long as use() may use it
  int users_ GUARDED_BY(use_mutex_) = 0;               // threads inside use()
  std::unique_ptr<node::Node> node_;
  std::atomic<node::Node*> failing_{nullptr};  // the same as node_, for lanes whose task has thrown
  audit::SharedLog audit_;
  std::unique_ptr<Certificates> certificates_;
  std::unique_ptr<LiveSecrets> secrets_;
  std::unique_ptr<net::TcpTransport> transport_;
  std::unique_ptr<vfs::Images> images_;
  std::unique_ptr<NodeActivity> activity_;
  std::unique_ptr<ClusterActivity> cluster_activity_;
  std::unique_ptr<exec::ExecutorFactory> executors_;
  std::unique_ptr<exec::Scratch> scratch_;
  std::unique_ptr<exec::KvFile> kv_file_;
  std::unique_ptr<AttachedWriters> writers_;
  std::unique_ptr<LiveBackups> backups_;
  std::unique_ptr<Steward> steward_;
  std::unique_ptr<http::Warnings> warnings_;
  std::unique_ptr<ApiServer> api_;
  std::unique_ptr<sql::SqlRouter> router_;
  std::unique_ptr<net::LocalServer> server_;
  bool bound_ = false;
  bool stopped_ = false;
};

Status RealNode::listen(const node::Config& config) {
  secrets_ = std::make_unique<LiveSecrets>(config);
  if (!config.listens()) return {};
  net::TransportOptions options;
  options.self = node_->self();
  options.boot_nonce = node_->boot_nonce();
  options.listen = raft_listen_address(config);
  options.secret_raft = config.secret_raft;
  options.other_secrets = secrets_->raft().others();
  options.on_call = [this](const net::IncomingCall& call, auto answer) {
    steward_->take_call(call, std::move(answer));
  };
  options.on_wrong_call = [audit = audit_](std::uint64_t token, const std::string& remote) {
    audit->record(entry_of_wrong_call(token, remote));
  };
  options.tls = certificates_->raft();
  options.tls_optional = config.tls_raft_optional;
  // For a leader that is silent only the election timeout should count. A connection
  // that closes earlier would make the followers begin an election sooner.
  options.dead_time = std::max(options.dead_time, base::Micros{3} * config.election_timeout_ms * base::kMillisecond);
  options.on_error = [node = node_.get(), audit = audit_](const base::Error& error) {
    base::log_warn("net: " + error.message);
    if (error.code == base::Code::kAuth)
      audit->record({"node_login", {}, audit::Outcome::kFailed, {{"reason", error.message}}});
    // A peer that cannot be reached is shown as missing anyway. A peer
    // that is refused is something that the operator must repair.
    if (error.code != base::Code::kIo) node->peer_trouble(error);
  };
  // Nobody has to repair anything for them, so they are not the last error of the node.
  options.on_strangers = [node = node_.get()](const std::string& text) {
    base::log_warn("net: " + text);
    node->note("peer", text);
  };
  reclaim_port(options.listen);
  auto listening = net::TcpTransport::listen(*loop_, std::move(options));
  if (!listening) return listening.error();
  transport_ = std::move(*listening);
  raft_trouble_ = raft_name_trouble(config);
  if (raft_trouble_.empty()) return {};
  base::log_warn("net: " + raft_trouble_);
  node_->note("peer", raft_trouble_);
  return {};
}

void RealNode::watch_secrets() {
  LiveSecrets::Hooks hooks;
  hooks.raft_changed = [this](const AcceptedSecret& secret) {
    if (transport_) loop_->post([this, secret] { transport_->set_secrets(secret.current(), secret.others()); });
  };
  hooks.tell = [this](const std::string& key, const std::string& text) {
    key.empty() ? base::log_warn(text) : base::log_info(text);
    node_->note("secret", text);
    if (!key.empty()) audit_->record(audit::Entry{"secret_reload", audit::this_process()}.with("change", text));
  };
  secrets_->watch(*maintenance_, std::move(hooks));
}

http::Readings RealNode::readings() const {
  http::Readings readings;
  readings.status = node_->status();
  readings.backups = backups_->current()->health();
  if (transport_) readings.round_trips = transport_->round_trips();
  readings.blocked_writers = activity_->blocked_writers();
  readings.certificates = certificates_->ends();
  steward_->add_to(readings);
  return readings;
}

// An HTTP server tells the vitals itself, from the moment that it has its address.
void RealNode::tell_vitals_without_http() {
  if (!transport_ || !api_->address().address.empty()) return;
  loop_->post_at(base::posix_env().now() + http::Vitals::kEvery, [this] {
    http::Vitals::tell_briefly(*node_, *warnings_);
    tell_vitals_without_http();
  });
}

// The status notices a stalled loop only if another thread keeps asking for it (node/loop_watch.h).
void RealNode::watch_loop(base::Lane& lane) {
  lane.post_at(base::posix_env().now() + node::LoopWatch::kLookEvery, [this, &lane] {
    const node::NodeStatus status = node_->status();
    const bool stalls = status.state == "stalled";
    if (loop_stalls_.exchange(stalls) != stalls)
      base::log_warn("node " + std::to_string(id_.value) + ": " +
                     (stalls ? status.state_reason : "the main loop runs again"));
    watch_loop(lane);
  });
}

// This file is only for people and scripts. A node whose disk is full must still start, so that it can be read.
void RealNode::write_node_json() {
  const base::Json json = {{"node_id", id_.value},
                           {"pid", static_cast<std::int64_t>(::getpid())},
                           {"version", HQL_VERSION},
                           {"raft_addr", transport_ ? transport_->address() : ""},
                           {"api_addr", api_->address().address},
                           {"incarnation", base::hex16(node_->self().incarnation.value)}};
  // An address is shown as it was configured, even if it is not valid UTF-8.
  const std::string text = base::dump_json_indented(json, 2) + "\n";
  const Status written = base::write_file_atomic(base::posix_env(), data_dir(), "node.json", base::view_of(text));
  if (!written) base::log_warn(written.error().message);
}

// Without kv_file an old file goes out of the way. If it were read some day, keys that were removed meanwhile would come back, on all nodes.
void RealNode::open_kv_file(const node::Config& config) {
  const std::string folder = data_dir() + "/kv";
  if (config.kv_file) {
    kv_file_ = std::make_unique<exec::KvFile>(folder, failure_of("hql-kv"));
    return node_->key_values().keep_in(*kv_file_);
  }
  const std::string suffix = ".aside-" + base::hex16(base::posix_env().random());
  const auto renamed = node::quarantine(base::posix_env(), data_dir(), "kv", suffix);
  if (!renamed) return base::log_warn(renamed.error().message);
  if (*renamed) node_->note("kv", "kv_file is false: " + folder + " was quarantined as " + folder + suffix);
}

// Other processes of this machine.
Status RealNode::serve_processes() {
  vfs::PathRecord(data_dir()).create();
  HQL_ASSIGN(server, net::LocalServer::listen(*loop_, data_dir() + "/sock"));
  server_ = std::move(server);
  loop_->post([this] {
    server_->start(
        [this](std::uint64_t client, base::ByteView request, net::LocalServer::Reply reply) {
          Service of_client = service();
          of_client.client = [this, client] { return activity_->client_of(client); };
          of_client.actor = [this, client] {
            return audit::local_process(server_->uid_of(client), server_->pid_of(client));
          };
          serve(of_client, client, request, std::move(reply));
        },
        [this](std::uint64_t client) {
          writers_->ended(client);
          router_->asker_gone(client);
          activity_->ended(client);
          node_->connection_closed(client);
        });
  });
  return {};
}

void RealNode::make_activity() {
  NodeActivity::Lines lines{[this](std::uint64_t line) { return server_->pid_of(line); },
                            [this](std::uint64_t line) { return server_->take_descriptor(line); }};
  activity_ = std::make_unique<NodeActivity>(*node_, *images_, std::move(lines));
  cluster_activity_ = std::make_unique<ClusterActivity>(*node_, *activity_, *loop_);
}

void RealNode::make_audit_log(const node::Config& config) {
  audit_ = std::make_shared<audit::Log>(config, [this](const std::string& text) {
    base::log_warn("audit: " + text);
    use([&text](node::Node& node) { node.note("audit", text); });
  });
}

node::Parts RealNode::node_parts(const node::Config& config, base::Lane& log) {
  node::Parts parts{&base::posix_env(), loop_.get(), &log, apply_.get(), maintenance_.get()};
  parts.expects_import = [this] { return is_marked(data_dir_, kImporters); };
  parts.keeps_session = [this](const cache::Session& session) { return is_session_marked(data_dir_, session.boot); };
  parts.members_changed = [this](base::Index index, const raft::Configuration& before,
                                 const raft::Configuration& after) {
    audit::record_members(*audit_, index, before, after);
  };
  // A server ends with no program. With an expiring token it votes at once, as in release 0.5.
  const bool is_server = own_starter() == Starter::kService;
  const auto saved = config.is_saved("nodes") ? read_saved_settings(config.data_dir) : base::Json();
  parts.by_token = config.is_saved("nodes") && (!is_server || (saved && saved->contains(kSavedLasting)));
  if (!is_server) parts.is_on_trial = [this] { return is_marked(data_dir_, kTrial); };
  parts.live_config = [this] { return live_.get(); };
  return parts;
}

Status RealNode::make_backups_and_steward() {
  backups_ = std::make_unique<LiveBackups>(*node_, audit_, *loop_, failure_of("hql-backup"));
  if (const Status opened = backups_->open(); !opened) {
    backups_.reset();
    return opened;
  }
  const auto on_settings = [this] {
    backups_->renew();
    api_->renew_webhook();
  };
  steward_ = std::make_unique<Steward>(
      Steward::Parts{*node_, live_, *secrets_, *backups_, *audit_, *loop_, on_settings, failure_of("hql-cluster")});
  return {};
}

exec::ExecutorParams RealNode::executor_params() {
  exec::ExecutorParams params;
  params.gate = node_.get();
  params.loop = loop_.get();
  params.node = id_;
  params.statement_timeout_ms = static_cast<std::uint32_t>(node_->config().statement_timeout_ms);
  params.on_failure = failure_of("hql-exec");
  params.fence = exec::fence;
  params.find_answer = [this](const std::string& key) { return find_answer(*node_, key); };
  params.keep_answer = [this](sqlite3* db, const std::string& key, base::Bytes answer) {
    return keep_answer(*node_, db, key, std::move(answer));
  };
  params.activity = activity_->board();
  params.program = find_program();
  params.data_dir = data_dir();
  params.tell = [node = node_.get()](const std::string& text) { node->note("jail", text); };
  return params;
}

// The configuration may have been forgotten, or be that of a sidecar that starts later.
void warn_if_unconfigured(const node::Config& config) {
  if (config.source != "(defaults)" || config.listens()) return;
  base::tell_once("warning: there is no -c, $HQL_CONFIG or ./hiqlite.toml, so this uses the embedded node in " +
                  config.data_dir + ", which runs alone; any configuration, even -c {}, ends this warning");
}

Status RealNode::run(node::Config config) {
  base::warn_of_faults();
  id_ = config.node_id;
  HQL_ASSIGN(inputs, read_inputs(config));
  for (const base::Error& fault : inputs.faults) base::log_warn(fault.message);
  certificates_ = std::move(inputs.certificates);
  config.data_dir = data_dir();
  make_audit_log(config);
  HQL_ASSIGN(loop, net::LoopLane::start("hql-loop", failure_of("hql-loop")));
  loop_ = std::move(loop);
  if (config.listens()) log_ = base::ThreadLane::start("hql-log", failure_of("hql-log"));
  // Nobody waits for these lanes, so they let committing threads run first.
  apply_ = base::ThreadLane::start("hql-apply", failure_of("hql-apply"), base::ThreadLane::Urgency::kPatient);
  maintenance_ = base::ThreadLane::start("hql-maint", failure_of("hql-maint"), base::ThreadLane::Urgency::kPatient);
  // A node without an address has no peers, so a slow sync cannot delay heartbeats. Its loop writes the log itself. That saves
  // two switches between threads for every commit (docs/benchmarks.md).
  base::Lane* const log = config.listens() ? static_cast<base::Lane*>(log_.get()) : loop_.get();
  live_.set(config);
  const node::Parts parts = node_parts(config, *log);
  use_start_room(data_dir());
  ::unlink((data_dir() + "/node.json").c_str());  // left by an owner that was killed
  // R16: processes that were attached to the former owner may still write.
  HQL_TRY(wait_for_writers(data_dir(), base::posix_env().now() + kWritersMax));
  if (const Status ended = end_former_read_lease(data_dir()); !ended) base::log_warn("node: " + ended.error().message);
  HQL_ASSIGN(opened, node::Node::open(parts, config));
  node_ = std::move(opened);
  if (const auto set = set_access(data_dir(), inputs.readers); !set) {
    if (inputs.readers) return set.error();
    // The file system has no modes. Who can read it was decided when it was mounted.
    base::log_warn(set.error().message);
  }
  failing_ = node_.get();
  warn_if_unconfigured(config);
  HQL_TRY(listen(config));
  record_protection(config);

  vfs::DatabaseParams params;
  params.env = &base::posix_env();
  params.gate = node_.get();
  params.loop = loop_.get();
  params.apply = apply_.get();
  params.maintenance = maintenance_.get();
  params.dir = data_dir() + "/db";
  params.wal_file_max = config.wal_file_max;
  params.group_reads = inputs.readers.has_value();
  images_ = vfs::Images::make(params);
  images_->watch_files();
  make_activity();
  executors_ = exec::make_executors(executor_params());
  scratch_ = std::make_unique<exec::Scratch>(*loop_, failure_of("hql-scratch"));
  writers_ = std::make_unique<AttachedWriters>(*node_, *images_, *loop_, *apply_, *maintenance_, *activity_->board());
  HQL_TRY(node_->attach(*images_, *executors_, transport_.get()));
  HQL_TRY(writers_->hold_for_commits_in_doubt(data_dir()));  // before the node applies anything
  HQL_TRY(make_backups_and_steward());
  warnings_ = std::make_unique<http::Warnings>(*node_, [this] { return readings(); });
  api_ = std::make_unique<ApiServer>(*node_, certificates_->api(), [this] { return secrets_->login(); });
  router_ = std::make_unique<sql::SqlRouter>(*node_, *loop_, *scratch_);
  write_node_json();
  vfs::bind_node(
      {id_, data_dir(), node_.get(), [this](const std::string& name) { return find_usable(*node_, *images_, name); },
       [this](const std::string& name, const std::string& at) { return backups_->current()->past(name, at); },
       activity_->board()});
  bound_ = true;
  open_kv_file(config);  // before anybody can ask for a key
  HQL_TRY(serve_processes());
  certificates_->watch(*maintenance_, [this](const std::string& what) { node_->note("tls", what); });
  watch_secrets();
  cluster_activity_->start();
  node_->start();
  api_->start(
      service(), *maintenance_, [this] { write_node_json(); }, failure_of("hql-listen"));
  backups_->current()->start();
  steward_->start(*warnings_);
  tell_vitals_without_http();
  watch_loop(*apply_);  // either thread may be acting as the loop when that stalls
  watch_loop(*maintenance_);
  const base::MutexLock lock(use_mutex_);
  used_ = node_.get();
  return {};
}

void RealNode::end_use() {
  const base::MutexLock lock(use_mutex_);
  used_ = nullptr;
  while (users_ != 0) unused_.wait(use_mutex_);
}

Status RealNode::stop(base::Micros deadline, base::Micros backup_grace) {
  if (stopped_) return {};
  stopped_ = true;
  const base::Micros began = base::now();
  if (steward_) steward_->stop();
  if (api_) api_->finish();
  if (backups_) backups_->freeze();
  Backups* const backups = backups_ ? backups_->current().get() : nullptr;
  if (backups != nullptr) backups->begin_stop(began + (deadline - began) / 3 * 2 + backup_grace);
  deadline += std::min(backup_grace, base::now() - began);
  if (writers_ && server_) {  // what an attached process is just committing
    const auto ended = std::make_shared<Signal>();
    const base::Micros until = std::min(deadline, base::posix_env().now() + kOpenMax);
    loop_->post([this, until, ended] { writers_->finish(until, [ended] { ended->fire(); }); });
    static_cast<void>(ended->wait(until + kReactMax));
  }
  if (server_) server_->stop();
  if (writers_) loop_->post([this] { writers_->stop(); });
  if (cluster_activity_) loop_->post([this] { cluster_activity_->stop(); });
  if (node_) {
    const auto done = std::make_shared<Signal>();
    node_->stop([done] { done->fire(); });
    if (!done->wait(deadline))
      base::log_warn("node " + std::to_string(id_.value) +
                     ": the clean shutdown did not finish in time; recovery does the rest");
  }
  const base::Micros leases_end = base::now() + (node_ ? long_lease_wait(*node_) : 0);
  if (router_) router_->finish();
  if (backups != nullptr) backups->store_tail();
  // The node has answered everything. What is left are clients that do not read, and statements that do not end.
  const base::Micros now = base::posix_env().now();
  const base::Micros statements = std::max(deadline, now + kReactMax);
  bool ended = !api_ || api_->stop(std::min(deadline, now + kLastAnswersMax), statements);
  if (router_) ended = router_->stop(statements) && ended;
  if (bound_) vfs::unbind_node(id_);
  if (transport_) transport_->stop();
  if (executors_) ended = executors_->wait_for_end(statements) && ended;
  if (!ended) {
    if (const Status stored = backups != nullptr ? backups->end_stop(deadline) : base::ok(); !stored)
      base::log_warn(stored.error().message);
    end_use();
    audit_->stop();
    base::flush_output(base::kSecond);  // `hiqlite serve` goes on with an exec or _exit()
    return base::make_error(
        base::Code::kTimeout,
        "node " + std::to_string(id_.value) +
            " has stopped, but a statement is inside a function that cannot be interrupted. End this "
            "process; until then it keeps data_dir \"" +
            data_dir() + "\"");
  }
  if (scratch_) scratch_->stop();
  if (kv_file_) kv_file_->stop();
  if (images_) images_->close_all(deadline);
  Status stored = backups != nullptr ? backups->end_stop(deadline) : base::ok();
  for (auto* lane : {maintenance_.get(), apply_.get(), log_.get()})
    if (lane != nullptr) lane->stop();
  if (loop_) loop_->stop();
  server_.reset();
  end_use();
  transport_.reset();
  failing_ = nullptr;
  api_.reset();
  router_.reset();
  warnings_.reset();
  steward_.reset();
  backups_.reset();
  node_.reset();
  writers_.reset();
  scratch_.reset();
  executors_.reset();
  cluster_activity_.reset();
  activity_.reset();
  images_.reset();
  if (audit_) audit_->stop();
  exec::use_extensions(id_, {});
  ::unlink((data_dir() + "/node.json").c_str());
  keep_start_room(data_dir());
  // R24: the next owner may run an earlier release, which does not wait for long read leases.
  static_cast<void>(Signal().wait(std::min(leases_end, deadline)));
  lock_.reset();
  base::flush_output(deadline - base::now());
  return stored;
}

// A host may have closed its standard descriptors. libuv aborts the process when it closes a descriptor
// 0 to 2, and the log writes to descriptor 2, whatever file has that number. So open /dev/null for
// those that are missing. They stay open, because we cannot know when the host wants them.
Status fill_standard_descriptors() {
  int fd = -1;
  do {
    fd = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    if (fd < 0) return base::make_error(base::Code::kIo, "cannot open /dev/null: " + base::errno_text(errno));
  } while (fd <= STDERR_FILENO);
  ::close(fd);
  return {};
}

// Programs use a cluster of one as soon as its start returns. A node that joins others instead is not waited for any longer.
void await_first_start(node::Node& node) {
  const base::Micros wait = node::first_start_wait(node.config());
  if (wait == 0) return;
  const base::Micros until = base::posix_env().now() + wait + base::kSecond;
  const auto formed = std::make_shared<Signal>();
  node.wait_healthy(until, [formed](const Status&) { formed->fire(); });
  static_cast<void>(formed->wait(until));
}

Status may_start_beside_hiqlite(const node::Config& config) {
  HQL_ASSIGN(warnings, check_hiqlite_data(config));
  for (const std::string& warning : warnings) base::log_warn(warning);
  return {};
}

}  // namespace

base::Result<std::unique_ptr<OwnedNode>> OwnedNode::start(node::Config config) {
  HQL_TRY(fill_standard_descriptors());
  // A refusal creates no file. But where a node may run already, the caller must hear that first, so that it can attach.
  const bool was_used = ::access((config.data_dir + "/lock").c_str(), F_OK) == 0;
  if (!was_used) HQL_TRY(may_start_beside_hiqlite(config));
  if (!was_used) HQL_TRY(check_no_unused_token(config));
  if (!was_used && !config.listens()) HQL_TRY(check_not_listed(config.data_dir));
  // A process that may not run the node does not take its lock, or others would take that process for the owner.
  if (!is_marked(config.data_dir, kOwner)) HQL_TRY(check_protection(config));
  HQL_ASSIGN(lock, DataDirLock::take(config.data_dir, config.node_id));
  if (was_used) HQL_TRY(may_start_beside_hiqlite(config));
  HQL_TRY(take_protection(config));  // an owner may have ended meanwhile
  const bool is_new = ::access((config.data_dir + "/id").c_str(), F_OK) != 0;
  if (is_new && config.listens()) HQL_TRY(mark_blank(lock.path()));
  if (const Status mounted = base::check_mounted(config.data_dir); !mounted)
    base::log_warn("data_dir: " + mounted.error().message);
  auto made = std::make_unique<RealNode>(std::move(lock));
  if (const auto running = made->run(std::move(config)); !running) {
    static_cast<void>(made->stop(base::posix_env().now() + base::kSecond));  // no statement has run yet
    return running.error();
  }
  if (is_new) made->use(await_first_start);
  return std::unique_ptr<OwnedNode>(std::move(made));
}

}  // namespace server
