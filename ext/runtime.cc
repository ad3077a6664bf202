// See runtime.h. The table of nodes lives as long as the process: no
// static destructor may run while threads of the host still do (R2).
#include "ext/runtime.h"

#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <exception>
#include <filesystem>
#include <new>
#include <nlohmann/json.hpp>
#include <optional>
#include <system_error>
#include <vector>

#include "base/json.h"
#include "base/lane.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/posix_env.h"
#include "ext/ask.h"
#include "ext/attached_owner.h"
#include "ext/find_config.h"
#include "ext/lifecycle.h"
#include "ext/mark.h"
#include "ext/new_owner.h"
#include "ext/owned_node.h"
#include "ext/remote.h"
#include "vfs/attached.h"
#include "vfs/fork.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Result;
using base::Status;

constexpr base::Micros kExitStopMax = 2 * base::kSecond;  // R2: for all nodes of the process together
// The part of that time for what has no deadline of its own: the last tasks of the lanes.
constexpr base::Micros kExitJoinMax = kExitStopMax / 4;
constexpr base::Micros kOwnerMax = 10 * base::kSecond;  // for a process that owns the data directory to answer
constexpr useconds_t kLookAgainUs = 20'000;
constexpr base::Micros kStopMin = base::kSecond;  // hql_stop(0) also seals and syncs

// Shared by the table and by calls in progress, which may end after a stop.
using Owned = std::shared_ptr<OwnedNode>;

std::atomic<std::uint64_t> g_targets{1};  // see targets_known()

// How a forked child gets to a node that this process uses.
struct Home {
  base::NodeId id;
  NodePlace place;
};

struct Table {
  base::Mutex mutex;
  std::vector<Owned> nodes GUARDED_BY(mutex);  // in the order of their start
  // Stopped, and still used by a statement that does not end (OwnedNode::stop()).
  std::vector<Owned> left GUARDED_BY(mutex);
  // The node of another process that this one uses: its data_dir, or empty.
  std::string attached GUARDED_BY(mutex);
  base::NodeId attached_id GUARDED_BY(mutex);
  // Never destroyed while connections may use it: it is replaced only after unbind_node().
  std::unique_ptr<vfs::AttachedNode> attached_node GUARDED_BY(mutex);
  vfs::Gate* attached_gate GUARDED_BY(mutex) = nullptr;
  std::unique_ptr<Mark> user_mark GUARDED_BY(mutex);
  std::shared_ptr<const NodePlace> attached_place GUARDED_BY(mutex);  // shared with calls in progress
  CallDefaults attached_defaults GUARDED_BY(mutex);
  std::unique_ptr<base::ThreadLane> owner_watch GUARDED_BY(mutex);
  // The nodes of other hosts that this process uses; null: none. Shared with calls in progress.
  std::shared_ptr<Remote> remote GUARDED_BY(mutex);
  bool starting GUARDED_BY(mutex) = false;        // only one node starts at a time
  std::optional<Home> started GUARDED_BY(mutex);  // that one
  // hql_stop() was called, and hql_start() not since then. An open starts no node then: it would be another one, with the default configuration.
  bool ended GUARDED_BY(mutex) = false;
  // The nodes that this process uses. The last one is what its calls mean.
  std::vector<Home> homes GUARDED_BY(mutex);
  // In a forked child: those of its parent. It joins the last one at its first call.
  std::vector<Home> parents GUARDED_BY(mutex);
  bool joins GUARDED_BY(mutex) = false;
  // How many nodes are stopping. Their directories are still locked, so a start waits for them.
  int stopping GUARDED_BY(mutex) = 0;
  base::CondVar settled;
  bool hooked GUARDED_BY(mutex) = false;
  bool watches_forks GUARDED_BY(mutex) = false;
  // How many nodes may hold something, from before their start until after their stop.
  std::atomic<int> present{0};
};

// A forked child has a new one, since the objects in that of its parent have threads and mutexes that nobody serves there.
std::atomic<Table*>& place_of_table() {
  static std::atomic<Table*> place{new Table};
  return place;
}
Table& table() { return *place_of_table().load(std::memory_order_acquire); }

void forget(std::vector<Home>& homes, base::NodeId id) {
  homes.erase(std::remove_if(homes.begin(), homes.end(), [id](const Home& home) { return home.id == id; }),
              homes.end());
}

// Held by the thread that has set `starting`. The end of the scope resets
// it, also after an exception; otherwise no node could be started any more.
class StartTurn {
 public:
  StartTurn() = default;
  ~StartTurn() {
    Table& all = table();
    const base::MutexLock lock(all.mutex);
    if (!started_) --all.present;
    all.starting = false;
    all.started.reset();
    all.settled.notify_all();
  }
  StartTurn(const StartTurn&) = delete;
  StartTurn& operator=(const StartTurn&) = delete;
  void started() { started_ = true; }

 private:
  bool started_ = false;
};

// Whether both paths lead to the same directory. False if one of them does not exist.
bool same_directory(const std::string& a, const std::string& b) {
  char* left = ::realpath(a.c_str(), nullptr);
  char* right = ::realpath(b.c_str(), nullptr);
  const bool same = left != nullptr && right != nullptr && std::string(left) == right;
  ::free(left);
  ::free(right);
  return same;
}

void before_fork() NO_THREAD_SAFETY_ANALYSIS { table().mutex.lock(); }
void after_fork_in_parent() NO_THREAD_SAFETY_ANALYSIS { table().mutex.unlock(); }
// The child of a fork must not keep connections and locks of its parent alive. The parent's table is whole, because its mutex was held.
bool after_fork_in_child() NO_THREAD_SAFETY_ANALYSIS {
  ++g_targets;
  OwnedNode::close_all_in_child();
  Table& parents = table();
  auto* const own = new Table;
  own->parents = parents.homes.empty() ? parents.parents : parents.homes;
  if (parents.started) own->parents.push_back(*parents.started);
  own->joins = !own->parents.empty();
  if (parents.remote != nullptr) own->remote = std::make_shared<Remote>(parents.remote->settings());
  own->hooked = parents.hooked;
  own->watches_forks = true;
  place_of_table().store(own, std::memory_order_release);
  return parents.present.load() != 0;
}

void watch_forks() {
  Table& all = table();
  {
    const base::MutexLock lock(all.mutex);
    if (all.watches_forks) return;
    all.watches_forks = true;
  }
  register_fork({before_fork, after_fork_in_parent, after_fork_in_child});
}

void hook_process() {
  watch_forks();
  Table& all = table();
  {
    const base::MutexLock lock(all.mutex);
    if (all.hooked) return;
    all.hooked = true;
  }
  register_stop([] { stop_all_nodes(); });
}

Status join_parents_node();

// Null: no node runs here. A connection to a replicated database means the
// node on which it was opened, and no other. If that node is gone: kStopped.
Result<Owned> owned_of(sqlite3* db) {
  HQL_TRY(join_parents_node());
  const auto info = vfs::connection_info(db);
  Table& all = table();
  const base::MutexLock lock(all.mutex);
  if (!info.managed) return all.nodes.empty() ? nullptr : all.nodes.back();
  for (const Owned& owned : all.nodes)
    if (owned->id() == info.node && owned->data_dir() == info.data_dir) return owned;
  if (all.attached == info.data_dir) return Owned();
  return base::make_error(Code::kStopped, "node " + std::to_string(info.node.value) + ", data_dir \"" + info.data_dir +
                                              "\", on which this connection was opened, does not run in this process; "
                                              "close this connection, start the node and open it again");
}

base::Error not_started() {
  return base::make_error(Code::kNotStarted,
                          "no node runs in this process; call hql_start(), or hql_start('node1.toml')");
}

// Parts may throw instead of returning an error. That also makes
// the start fail. Only std::bad_alloc goes on to the caller.
Result<Owned> start_owned(node::Config config) {
  const std::string failed =
      "node " + std::to_string(config.node_id.value) + ", data_dir \"" + config.data_dir + "\", could not be started: ";
  try {
    HQL_ASSIGN(started, OwnedNode::start(std::move(config)));
    return Owned(std::move(started));
  } catch (const std::bad_alloc&) {
    throw;                                    // tidy: allow(throw) the caller turns it into SQLITE_NOMEM
  } catch (const std::system_error& error) {  // thrown by std::thread
    return base::make_error(Code::kInternal, failed + error.what() + "; allow the process more threads (ulimit -u)");
  } catch (const std::exception& error) {
    return base::make_error(Code::kInternal, failed + error.what());
  }
}

// The node that another process runs on a data directory, and the directory's real path. kNotStarted: there is none.
Result<std::pair<base::NodeId, std::string>> node_behind(const std::string& data_dir) {
  HQL_ASSIGN(reply, ask(data_dir, {Op::kStatus}, 0));
  HQL_ASSIGN(status, base::read_json(base::text_of(reply), data_dir + "/sock"));
  if (!status.is_object()) return base::make_error(Code::kProtocol, data_dir + "/sock: the answer is no status");
  return std::pair(base::NodeId(status.value("node_id", std::uint64_t{0})), status.value("data_dir", data_dir));
}

// What another process needs to start the same node, wherever it is started.
std::string config_text(const std::optional<std::string>& given, const node::Config& config) {
  char* const real = ::realpath(config.source.c_str(), nullptr);
  std::string file = real != nullptr ? real : "";
  ::free(real);
  if (!file.empty()) return file;
  auto json = base::read_json_or_discard(given.value_or("{}"));
  if (!json.is_object()) return {};
  try {
    const std::string data_dir = std::filesystem::absolute(config.data_dir).lexically_normal().string();
    json["data_dir"] = data_dir;
    const std::string text = base::dump_json(json);
    // JSON cannot hold a path that is not UTF-8. The text would name another directory.
    return base::read_json_or_discard(text)["data_dir"] == data_dir ? text : "";
  } catch (const std::exception&) {  // the current directory is gone
    return {};
  }
}

// The next owner keeps no directory of the application in use, unless a path of its configuration is relative to it.
std::string directory_for(const node::Config& config, const std::string& text) {
  const std::pair<const char*, const std::string&> paths[] = {{"secrets_file", config.secrets_file},
                                                              {"api_users_file", config.api_users_file},
                                                              {"backup_dir", config.backup_dir},
                                                              {"backup_restore", config.backup_restore},
                                                              {"tls_raft_key", config.tls_raft_key},
                                                              {"tls_raft_cert", config.tls_raft_cert},
                                                              {"tls_api_key", config.tls_api_key},
                                                              {"tls_api_cert", config.tls_api_cert},
                                                              {"tls_ca", config.tls_ca}};
  const bool is_file = text.starts_with('/');  // its own paths are relative to its folder
  const bool needed = std::any_of(std::begin(paths), std::end(paths), [&](const auto& path) {
    return !path.second.empty() && path.second[0] != '/' && (!is_file || config.overridden.count(path.first) != 0);
  });
  std::error_code gone;
  const std::string current = needed ? std::filesystem::current_path(gone).string() : "";
  return current.empty() ? "/" : current;
}

// The owner's filename_db and commit_timeout_ms.
Result<CallDefaults> defaults_behind(const std::string& data_dir) {
  HQL_ASSIGN(reply, ask(data_dir, {Op::kConfig}, 0));
  CallDefaults defaults;
  for (const auto& row : base::read_json_or_discard(base::text_of(reply))) {
    if (!row.is_object()) continue;
    const std::string key = row.value("key", "");
    const std::string value = row.value("value", "");
    if (key == "filename_db") defaults.database = value;
    if (key == "commit_timeout_ms") std::from_chars(value.data(), value.data() + value.size(), defaults.timeout_ms);
  }
  return defaults;
}

Home home_of(const std::optional<std::string>& given, const node::Config& config) {
  std::error_code none;
  const std::string data_dir = std::filesystem::absolute(config.data_dir, none).string();
  const std::string text = config_text(given, config);
  return {config.node_id, {none ? config.data_dir : data_dir, text, directory_for(config, text)}};
}

// A forked child uses the node of its parent, or the one that it names. It never runs one itself: SQLite has taken over the parent's files here
// (vfs::inherits_files()). If nobody runs that node, a process of its own does.
Result<base::NodeId> use_in_child(const std::optional<std::string>& given) {
  Table& all = table();
  std::optional<Home> home;
  {
    base::MutexLock lock(all.mutex);
    while (all.starting) all.settled.wait(all.mutex);
    if (!given && all.attached_id) return all.attached_id;  // another thread was faster
    if (!given && !all.parents.empty()) home = all.parents.back();
    all.starting = true;
    ++all.present;
  }
  const StartTurn turn;
  if (!home) {
    HQL_ASSIGN(config, find_config(given));
    home = home_of(given, config);
  }
  const auto nobody = [](const base::Error& error) {
    return error.code == Code::kNotStarted || error.code == Code::kStopped || error.code == Code::kUnknownOutcome;
  };
  const base::Micros deadline = base::posix_env().now() + kOwnerMax;
  auto used = attach_to_owner(home->place);
  while (!used && nobody(used.error()) && base::posix_env().now() < deadline) {
    HQL_TRY(find_new_owner(home->place, deadline));
    used = attach_to_owner(home->place);
  }
  return used;
}

bool is_attached_to(const node::Config& config) {
  Table& all = table();
  const base::MutexLock lock(all.mutex);
  return all.attached_id == config.node_id && same_directory(all.attached, config.data_dir);
}

Status join_parents_node() {
  Table& all = table();
  {
    const base::MutexLock lock(all.mutex);
    if (!all.joins) return {};
  }
  HQL_TRY(use_in_child(std::nullopt));
  return {};
}

}  // namespace

Result<base::NodeId> start_node(const std::optional<std::string>& given) {
  if (vfs::inherits_files()) return use_in_child(given);
  std::vector<std::string> warnings;
  HQL_ASSIGN(config, find_config(given, Secrets::kNeeded, &warnings));
  if (const auto level = base::parse_level(config.log_level)) base::set_level(*level);
  base::set_log_format(config.log_format == "json" ? base::LogFormat::kJson : base::LogFormat::kText);
  warn_of_readable_secrets(config);
  hook_process();
  std::optional<Home> home = home_of(given, config);
  if (is_attached_to(config)) {  // it never becomes the owner (ARCHITECTURE 9)
    HQL_TRY(find_new_owner(home->place, base::posix_env().now() + kOwnerMax));
    return config.node_id;
  }
  Table& all = table();
  {
    base::MutexLock lock(all.mutex);
    while (all.starting || all.stopping > 0) all.settled.wait(all.mutex);
    for (const Owned& owned : all.nodes) {
      if (same_directory(owned->data_dir(), config.data_dir)) {
        if (owned->id() == config.node_id) return owned->id();
        return base::make_error(Code::kOwned, "data_dir \"" + config.data_dir + "\" is used by node " +
                                                  std::to_string(owned->id().value) + " of this process; node " +
                                                  std::to_string(config.node_id.value) + " needs its own data_dir");
      }
      if (owned->id() == config.node_id)
        return base::make_error(Code::kOwned, "node " + std::to_string(config.node_id.value) +
                                                  " already runs in this process with data_dir \"" + owned->data_dir() +
                                                  "\"; give the other node another node_id, or call hql_stop() first");
    }
    // Reserve first. Otherwise a node could run and not be in the table, because memory ran out.
    all.nodes.reserve(all.nodes.size() + 1);
    all.homes.reserve(all.homes.size() + 1);
    all.starting = true;
    all.ended = false;
    all.started.swap(home);
    ++all.present;
  }
  StartTurn turn;
  for (const std::string& warning : warnings) base::log_warn(warning);
  auto running = start_owned(config);
  // Another process owns the node, or is just starting or stopping it.
  const base::Micros deadline = base::posix_env().now() + kOwnerMax;
  while (!running && running.error().code == Code::kOwned) {
    if (const auto owner = node_behind(config.data_dir)) {
      if (owner->first != config.node_id) break;
      return attach_to_owner(home_of(given, config).place);
    }
    if (base::posix_env().now() >= deadline) break;
    ::usleep(kLookAgainUs);  // tidy: allow(sleep) another process cannot tell this one
    running = start_owned(config);
  }
  if (!running) return running.error();
  Owned started = std::move(*running);
  const base::NodeId id = started->id();
  const base::MutexLock lock(all.mutex);
  all.nodes.push_back(std::move(started));
  all.homes.push_back(std::move(*all.started));
  all.remote = nullptr;
  ++g_targets;
  turn.started();
  return id;
}

Status refuse_remote() {
  Table& all = table();
  {
    const base::MutexLock lock(all.mutex);
    if (all.remote != nullptr && all.nodes.empty())
      return base::make_error(Code::kRefused, "this process uses " + all.remote->settings()->text +
                                                  ", and plain SQL needs the files of a node on this host: write with "
                                                  "hql_execute() and read with hql_query(), or call hql_start()");
  }
  return {};
}

Status start_for_open() {
  HQL_TRY(refuse_remote());
  {
    Table& all = table();
    const base::MutexLock lock(all.mutex);
    if (all.ended && all.nodes.empty())
      return base::make_error(Code::kStopped, "the node of this process was stopped; call hql_start() again");
  }
  HQL_TRY(start_node(std::nullopt));
  return {};
}

Status stop_node(sqlite3* db, std::uint32_t timeout_ms) {
  Table& all = table();
  {
    const base::MutexLock lock(all.mutex);
    if (std::exchange(all.joins, false)) {  // this child leaves its parent's node before it has used it
      all.ended = true;
      return {};
    }
  }
  HQL_ASSIGN(owned, owned_of(db));
  if (owned == nullptr) {  // the node of another process goes on; this one only leaves it
    base::NodeId attached;
    std::unique_ptr<base::ThreadLane> watch;  // ends outside the mutex
    {
      const base::MutexLock lock(all.mutex);
      if (std::exchange(all.remote, nullptr) != nullptr) {
        all.ended = true;
        ++g_targets;
        return {};
      }
      attached = std::exchange(all.attached_id, {});
      all.ended |= static_cast<bool>(attached);
      all.attached.clear();
      forget(all.homes, attached);
      all.user_mark.reset();
      watch.swap(all.owner_watch);
      ++g_targets;
    }
    if (!attached) return not_started();
    vfs::unbind_node(attached);
    return {};
  }
  {
    const base::MutexLock lock(all.mutex);
    const auto found = std::find(all.nodes.begin(), all.nodes.end(), owned);
    if (found == all.nodes.end()) return not_started();  // another thread is stopping it
    all.nodes.erase(found);
    forget(all.homes, owned->id());
    all.ended = true;
    ++g_targets;
    ++all.stopping;
  }
  Status stopped =
      owned->stop(base::posix_env().now() + std::max(kStopMin, base::Micros{timeout_ms} * base::kMillisecond));
  const base::MutexLock lock(all.mutex);
  --all.stopping;
  stopped ? static_cast<void>(--all.present) : all.left.push_back(std::move(owned));
  all.settled.notify_all();
  return stopped;
}

// Called at exit. Each node is stopped by its own thread, and the process waits for these threads no longer than R2
// allows. A disk that hangs can hold a lane for ever, and with it the thread that joins the lane. The state on disk is
// then the same as after kill -9, and recovery repairs it. Nothing that these threads still use is destroyed.
void stop_all_nodes() {
  struct Progress {  // shared by the threads and this one: any of them may end last
    base::Mutex mutex;
    base::CondVar one_ended;
    std::size_t left GUARDED_BY(mutex) = 0;
    void end() {
      const base::MutexLock lock(mutex);
      --left;
      one_ended.notify_all();
    }
  };
  std::vector<Owned> nodes;
  {
    Table& all = table();
    const base::MutexLock lock(all.mutex);
    nodes.swap(all.nodes);
    ++g_targets;
  }
  vfs::forget_host_log();
  const base::Micros end = base::posix_env().now() + kExitStopMax;
  const auto progress = std::make_shared<Progress>();
  {
    const base::MutexLock lock(progress->mutex);
    progress->left = nodes.size();
  }
  std::vector<std::unique_ptr<base::ThreadLane>> stoppers;
  for (Owned& owned : nodes) {
    auto stop = [owned = std::move(owned), end, progress]() mutable {
      if (!owned->stop(end - kExitJoinMax)) static_cast<void>(new Owned(std::move(owned)));  // never destroyed
      owned.reset();
      --table().present;
      progress->end();
    };
    try {
      stoppers.push_back(base::ThreadLane::start("hql-exit"));
      stoppers.back()->post(stop);
    } catch (const std::exception&) {  // no new thread is possible: stop the node on this one, however long it takes
      stop();
    }
  }
  const base::MutexLock lock(progress->mutex);
  while (progress->left > 0)
    if (!progress->one_ended.wait_until(progress->mutex, end) && progress->left > 0) break;
  if (progress->left == 0) return;
  base::log_warn("the stop of " + std::to_string(progress->left) +
                 " nodes did not finish in time; recovery does the rest");
  for (auto& stopper : stoppers) static_cast<void>(stopper.release());
}

Result<base::NodeId> attach_to_owner(NodePlace place) {
  HQL_ASSIGN(owner, node_behind(place.data_dir));
  const auto& [id, data_dir] = owner;
  place.data_dir = data_dir;
  HQL_ASSIGN(defaults, defaults_behind(data_dir));
  watch_forks();
  Table& all = table();
  base::NodeId before;
  {
    const base::MutexLock lock(all.mutex);
    if (all.attached == data_dir) return id;
    before = all.attached_id;
  }
  auto watch = watch_owner(place);
  if (before) vfs::unbind_node(before);
  auto node =
      vfs::AttachedNode::make(make_owner(place, base::Micros{defaults.timeout_ms} * base::kMillisecond), data_dir);
  const vfs::NodeBinding binding = node->binding(id);
  vfs::bind_node(binding);
  {
    const base::MutexLock lock(all.mutex);
    all.attached = data_dir;
    all.attached_id = id;
    all.remote = nullptr;
    all.joins = false;
    forget(all.homes, before);
    all.homes.insert(all.homes.begin(), Home{id, place});  // after it come those that this process runs
    all.attached_node.swap(node);
    all.attached_place = std::make_shared<const NodePlace>(place);
    all.attached_defaults = defaults;
    all.owner_watch.swap(watch);
    all.attached_gate = binding.gate;
    all.user_mark = std::make_unique<Mark>(data_dir, kUsers);
    static_cast<void>(all.user_mark->set());  // without it an owner may end early, and is started again
    ++g_targets;
  }
  // An attached process reads the files itself. For a moment after the owner's start they may be behind the log.
  const Call all_known{.op = Op::kWaitIndex, .number = 0, .timeout_ms = CallDefaults().timeout_ms};
  HQL_TRY(ask(data_dir, all_known, all_known.timeout_ms));
  return id;
}

Status use_remote(const std::string& addresses, const std::string& options) {
  auto read = read_remote(addresses, options);
  if (!read) return base::make_error(read.error().code, "hql_remote(): " + read.error().message);
  const std::shared_ptr<const RemoteSettings> settings = std::move(*read);
  const auto remote = std::make_shared<Remote>(settings);
  Table& all = table();
  const auto in_use = [&all]() -> Status {
    const base::MutexLock lock(all.mutex);
    if (all.nodes.empty() && all.attached.empty() && !all.joins) return {};
    return base::make_error(Code::kMisuse,
                            "hql_remote(): this process uses a node of this host; call hql_stop() before");
  };
  HQL_TRY(in_use());
  watch_forks();
  HQL_TRY(remote->reach());
  const base::MutexLock lock(all.mutex);
  all.remote = remote;
  ++g_targets;
  return {};
}

vfs::Gate* attached_gate() {
  Table& all = table();
  const base::MutexLock lock(all.mutex);
  return all.attached_gate;
}

void tell(const std::string& kind, const std::string& text) {
  base::tell_once("hiqlite: " + text);
  std::vector<Owned> nodes;
  {
    Table& all = table();
    const base::MutexLock lock(all.mutex);
    nodes = all.nodes;
  }
  for (const Owned& owned : nodes) owned->use([&](node::Node& node) { node.note(kind, text); });
}

std::uint64_t targets_known() { return g_targets.load(std::memory_order_acquire); }

Result<Target> target_of(sqlite3* db) {
  HQL_ASSIGN(owned, owned_of(db));
  if (owned != nullptr) return Target{std::move(owned), {}, {}};
  Table& all = table();
  const base::MutexLock lock(all.mutex);
  if (all.remote != nullptr) return Target{nullptr, all.remote->settings()->text, all.remote};
  if (all.attached.empty()) return not_started();
  return Target{nullptr, all.attached, {}, all.attached_place};
}

Result<std::unique_ptr<net::LocalClient>> line_to(const Target& target, std::uint32_t timeout_ms) {
  return target.remote != nullptr ? target.remote->line(timeout_ms) : line_to_owner(*target.place, timeout_ms);
}

Result<Bytes> call(sqlite3* db, const Call& request, std::uint32_t timeout_ms) {
  HQL_ASSIGN(target, target_of(db));
  if (target.remote != nullptr) return target.remote->ask(request, timeout_ms);
  return target.owned != nullptr ? ask(*target.owned, 0, request, timeout_ms)
                                 : ask_owner(*target.place, request, timeout_ms);
}

Result<std::optional<base::NodeId>> node_of(sqlite3* db) {
  HQL_ASSIGN(owned, owned_of(db));
  return owned == nullptr ? std::nullopt : std::optional(owned->id());
}

bool uses_remote(sqlite3* db) {
  const auto target = target_of(db);
  return target && target->remote != nullptr;
}

CallDefaults defaults_of(sqlite3* db) {
  const auto owned = owned_of(db);
  if (!owned) return {};
  if (*owned == nullptr) {
    Table& all = table();
    const base::MutexLock lock(all.mutex);
    if (all.remote != nullptr) return {all.remote->settings()->database, all.remote->settings()->timeout_ms};
    return all.attached.empty() ? CallDefaults() : all.attached_defaults;
  }
  CallDefaults defaults{{}, 0};
  const bool running = (*owned)->use([&defaults](node::Node& node) {
    const node::Config& config = node.config();
    defaults = {config.filename_db, static_cast<std::uint32_t>(config.commit_timeout_ms)};
  });
  return running ? defaults : CallDefaults();
}

std::string opened_plainly(sqlite3* db) {
  const char* const file = sqlite3_db_filename(db, "main");
  if (file == nullptr || *file == '\0') return {};
  std::string data_dir;
  const auto owned = owned_of(db);
  if (!owned) return {};
  if (*owned != nullptr) {
    (*owned)->use([&data_dir](node::Node& node) { data_dir = node.config().data_dir; });
  } else {
    Table& all = table();
    const base::MutexLock lock(all.mutex);
    data_dir = all.attached;
  }
  if (data_dir.empty()) return {};
  const std::filesystem::path path(file);
  return same_directory(path.parent_path(), data_dir + "/db") ? path.filename().string() : std::string();
}

}  // namespace ext
