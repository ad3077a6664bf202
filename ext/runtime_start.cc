// How this process comes to a node: it starts one, attaches to that of another process, or uses those of other hosts (ext/runtime.h).
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <exception>
#include <new>
#include <nlohmann/json.hpp>
#include <system_error>

#include "base/log.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "exec/extensions.h"
#include "ext/attached_owner.h"
#include "ext/functions/access.h"
#include "ext/lifecycle.h"
#include "ext/node_table.h"
#include "ext/remote_settings.h"
#include "server/activity/attached_board.h"
#include "server/mark.h"
#include "server/start/find_config.h"
#include "server/start/launcher_variables.h"
#include "vfs/process/fork.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr base::Micros kOwnerMax = 10 * base::kSecond;  // for a process that owns the data directory to answer
constexpr useconds_t kLookAgainUs = 20'000;

// Held by the thread that has set `starting`. The end of the scope resets
// it, also after an exception; otherwise no node could be started any more.
class StartTurn {
 public:
  StartTurn() = default;
  ~StartTurn() {
    NodeTable& all = node_table();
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

void hook_process() {
  watch_forks();
  NodeTable& all = node_table();
  {
    const base::MutexLock lock(all.mutex);
    if (all.hooked) return;
    all.hooked = true;
  }
  register_stop([] { stop_all_nodes(); });
}

// Parts may throw instead of returning an error. That also makes
// the start fail. Only std::bad_alloc goes on to the caller.
Result<Owned> start_owned(node::Config config) {
  const std::string failed =
      "node " + std::to_string(config.node_id.value) + ", data_dir \"" + config.data_dir + "\", could not be started: ";
  try {
    HQL_ASSIGN(started, server::OwnedNode::start(std::move(config)));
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
  HQL_ASSIGN(status, rpc::brief_status(client::socket_asker(data_dir, 0)));
  return std::pair(base::NodeId(status.value("node_id", std::uint64_t{0})), status.value("data_dir", data_dir));
}

// The owner has ended, or none has answered yet.
bool nobody(const base::Error& error) {
  return error.code == Code::kNotStarted || error.code == Code::kStopped || error.code == Code::kTimeout;
}

// The value of `extensions` in hql_config: absolute paths, with ", " between them.
std::vector<std::string> paths_in(std::string list) {
  std::vector<std::string> paths;
  for (std::size_t end = 0; !list.empty(); list.erase(0, end + 2)) {
    end = std::min(list.find(", /"), list.size());
    paths.push_back(list.substr(0, end));
  }
  return paths;
}

// Takes over what the owner's configuration says about the SQL of this process.
Result<Target> follow_config_behind(const std::string& data_dir, base::NodeId id, vfs::ActivitySettings& activity) {
  HQL_ASSIGN(reply, client::SocketClient(data_dir).ask({rpc::Op::kConfig}, 0));
  // Root may attach too. It loads no code that the node's user names, only that of its own configuration.
  const bool same_user = base::is_own(data_dir);
  Target defaults;
  bool like_hiqlite = false;
  for (const auto& row : base::read_json_or_discard(base::text_of(reply))) {
    if (!row.is_object()) continue;
    const std::string key = row.value("key", "");
    const std::string value = row.value("value", "");
    if (key == "filename_db") defaults.database = value;
    if (key == "commit_timeout_ms") std::from_chars(value.data(), value.data() + value.size(), defaults.timeout_ms);
    if (key == "statement_timeout_ms")
      std::from_chars(value.data(), value.data() + value.size(), defaults.statement_timeout_ms);
    if (key == "foreign_keys") defaults.foreign_keys = value == "true";
    if (key == "sql_functions" && value == "false") withhold_functions();
    if (key == "slow_log_ms")
      activity.slow_log_ms = static_cast<std::uint32_t>(std::strtoul(value.c_str(), nullptr, 10));
    if (key == "log_statements") activity.log_statements = value == "true" ? 1 : 0;
    if (key == "defaults") like_hiqlite = value == "hiqlite";
    if (key == "extensions" && same_user) exec::use_extensions(id, paths_in(value));
  }
  defaults.quick_ms = std::max(defaults.quick_ms, defaults.timeout_ms);  // it is also the time for the next owner
  g_foreign_keys_everywhere = like_hiqlite && defaults.foreign_keys;
  return defaults;
}

// Under `hiqlite run --attach` the place has no configuration, so nobody is started for it, and no secret is needed.
Result<Home> find_home(const std::optional<std::string>& given) {
  const std::string launcher_dir = server::attach_only_dir();
  HQL_ASSIGN(config,
             server::find_config(given, launcher_dir.empty() ? server::Secrets::kNeeded : server::Secrets::kSpared));
  if (!config.sql_functions) withhold_functions();
  if (launcher_dir.empty()) return home_of(given, config);
  const bool names_node = given || !config.written.empty() || config.given("data_dir");
  return Home{{}, {names_node ? config.data_dir : launcher_dir}};
}

// A forked child uses the node of its parent, or the one that it names. It never runs one itself: SQLite has taken over the parent's files here
// (vfs::inherits_files()). If nobody runs that node, a process of its own does.
Result<base::NodeId> use_in_child(const std::optional<std::string>& given) {
  NodeTable& all = node_table();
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
    HQL_ASSIGN(found, find_home(given));
    home = std::move(found);
  }
  const base::Micros deadline = base::posix_env().now() + kOwnerMax;
  auto used = attach_to_owner(home->place);
  while (!used && nobody(used.error()) && base::posix_env().now() < deadline) {
    HQL_TRY(server::find_new_owner(home->place, deadline));
    used = attach_to_owner(home->place);
  }
  return used;
}

bool has_node_to_join() {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  return all.joins;
}

// After attach_later(), hql_start() without a configuration means that node, also when the process has attached to it meanwhile.
bool was_given_a_node() {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  return !all.parents.empty() && !all.parents.back().id;
}

bool is_attached_to(const node::Config& config) {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  return all.attached_id == config.node_id && same_directory(all.attached, config.data_dir);
}

}  // namespace

Status join_parents_node() {
  if (has_node_to_join()) HQL_TRY(use_in_child(std::nullopt));
  return {};
}

void attach_later(const std::string& data_dir) {
  watch_forks();
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  all.parents = {Home{{}, {data_dir}}};
  all.joins = true;
  targets_changed();
}

Result<base::NodeId> start_node(const std::optional<std::string>& given) {
  if (vfs::inherits_files() || !server::attach_only_dir().empty() || (!given && was_given_a_node()))
    return use_in_child(given);
  std::vector<std::string> warnings;
  HQL_ASSIGN(config, server::find_config(given, server::Secrets::kNeeded, &warnings));
  if (const auto level = base::parse_level(config.log_level)) base::set_level(*level);
  base::set_log_format(config.log_format == "json" ? base::LogFormat::kJson : base::LogFormat::kText);
  server::warn_of_readable_secrets(config);
  if (!config.sql_functions) withhold_functions();
  hook_process();
  std::optional<Home> home = home_of(given, config);
  if (is_attached_to(config)) {  // it never becomes the owner (ARCHITECTURE 9)
    HQL_TRY(server::find_new_owner(home->place, base::posix_env().now() + kOwnerMax));
    return config.node_id;
  }
  NodeTable& all = node_table();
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
  // Another process owns the node, or is just starting or stopping it. Or only another has the secrets to run it.
  const base::Micros deadline = base::posix_env().now() + kOwnerMax;
  while (!running && running.error().code == Code::kOwned) {
    if (std::getenv(server::kOwnerOnlyVariable) != nullptr && server::is_marked(config.data_dir, server::kOwner)) break;
    if (const auto owner = node_behind(config.data_dir)) {
      if (owner->first != config.node_id) break;
      exec::use_extensions(config.node_id, config.extensions);
      auto attached = attach_to_owner(home_of(given, config).place);
      if (attached || !nobody(attached.error()) || is_attached_to(config)) return attached;
    }
    if (base::posix_env().now() >= deadline) break;
    ::usleep(kLookAgainUs);  // tidy: allow(sleep) another process cannot tell this one
    running = start_owned(config);
  }
  if (!running) return running.error();
  Owned started = std::move(*running);
  const base::NodeId id = started->id();
  g_foreign_keys_everywhere = config.like_hiqlite() && config.foreign_keys;
  const base::MutexLock lock(all.mutex);
  all.nodes.push_back(std::move(started));
  all.homes.push_back(std::move(*all.started));
  all.remote = nullptr;
  targets_changed();
  turn.started();
  return id;
}

Status start_for_open() {
  HQL_TRY(refuse_remote());
  {
    NodeTable& all = node_table();
    const base::MutexLock lock(all.mutex);
    if (all.ended && all.nodes.empty())
      return base::make_error(Code::kStopped, "the node of this process was stopped; call hql_start() again");
  }
  HQL_TRY(start_node(std::nullopt));
  return {};
}

Result<base::NodeId> attach_to_owner(server::NodePlace place) {
  HQL_ASSIGN(owner, node_behind(place.data_dir));
  const auto& [id, data_dir] = owner;
  place.data_dir = data_dir;
  const auto board = server::make_attached_board(data_dir);
  HQL_ASSIGN(defaults, follow_config_behind(data_dir, id, board->settings()));
  watch_forks();
  NodeTable& all = node_table();
  base::NodeId before;
  {
    const base::MutexLock lock(all.mutex);
    if (all.attached == data_dir) return id;
    before = all.attached_id;
  }
  auto watch = server::watch_owner(place, [board] {
    board->interrupt_cancelled();
    board->sample_work();
  });
  if (before) vfs::unbind_node(before);
  defaults.client = server::owner_client(place);
  defaults.launcher_fence = vfs::launcher_fence(data_dir);
  auto node = vfs::AttachedNode::make(make_owner(defaults), data_dir);
  vfs::NodeBinding binding = node->binding(id);
  binding.activity = board;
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
    all.attached_target = defaults;
    all.owner_watch.swap(watch);
    all.attached_gate = binding.gate;
    all.user_mark = std::make_unique<server::Mark>(data_dir, server::kUsers);
    static_cast<void>(all.user_mark->set());  // without it an owner may end early, and is started again
    targets_changed();
  }
  // An attached process reads the files itself. For a moment after the owner's start they may be behind the log.
  const rpc::Call all_known{.op = rpc::Op::kWaitIndex, .number = 0, .timeout_ms = Target().timeout_ms};
  HQL_TRY(server::owner_client(place)->ask(all_known, all_known.timeout_ms));
  return id;
}

Status use_remote(const std::string& addresses, const std::string& options) {
  auto read = read_remote(addresses, options);
  if (!read) return base::make_error(read.error().code, "hql_remote(): " + read.error().message);
  NodeTable& all = node_table();
  std::shared_ptr<client::Remote> remote;
  {
    const base::MutexLock lock(all.mutex);
    if (!all.nodes.empty() || !all.attached.empty() || all.joins)
      return base::make_error(Code::kMisuse,
                              "hql_remote(): this process uses a node of this host; call hql_stop() before");
    remote = std::make_shared<client::Remote>(std::move(*read), all.remote.get());
  }
  watch_forks();
  HQL_TRY(remote->reach());
  const base::MutexLock lock(all.mutex);
  if (all.remote != nullptr) all.remote->close_idle();
  all.remote = remote;
  targets_changed();
  return {};
}

}  // namespace ext
