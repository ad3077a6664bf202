// Which node the calls of a connection mean (ext/target.h).
#include "ext/runtime.h"

#include <filesystem>

#include "base/log.h"
#include "client/in_process.h"
#include "ext/node_table.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/shim.h"

namespace ext {

using base::Code;
using base::Result;
using base::Status;

Result<Owned> owned_of(sqlite3* db) {
  HQL_TRY(join_parents_node());
  const auto info = vfs::connection_info(db);
  NodeTable& all = node_table();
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

Status refuse_remote() {
  NodeTable& all = node_table();
  {
    const base::MutexLock lock(all.mutex);
    if (all.remote != nullptr && all.nodes.empty())
      return base::make_error(Code::kRefused, "this process uses " + all.remote->settings().text +
                                                  ", and plain SQL needs the files of a node on this host: write with "
                                                  "hql_execute() and read with hql_query(), or call hql_start()");
  }
  return {};
}

vfs::Gate* attached_gate() {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  return all.attached_gate;
}

void note_owners_applied(base::Index index) {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  if (all.attached_node != nullptr && all.nodes.empty() && all.remote == nullptr)
    all.attached_node->note_applied(index);
}

void tell(const std::string& kind, const std::string& text) {
  base::tell_once("hiqlite: " + text);
  std::vector<Owned> nodes;
  {
    NodeTable& all = node_table();
    const base::MutexLock lock(all.mutex);
    nodes = all.nodes;
  }
  for (const Owned& owned : nodes) owned->use([&](node::Node& node) { node.note(kind, text); });
}

void set_attached_options(const std::optional<std::string>& database, std::optional<std::uint32_t> timeout_ms) {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  Target& target = all.attached_target;
  if (database) target.database = *database;
  if (timeout_ms) target.lock_wait_ms = target.admin_ms = target.quick_ms = target.timeout_ms = *timeout_ms;
  targets_changed();
}

namespace {

Target target_here(const Owned& owned) {
  Target target{client::in_process_client(owned, owned->data_dir()), owned, owned->id()};
  owned->use([&target](node::Node& node) {
    target.database = node.config().filename_db;
    target.timeout_ms = static_cast<std::uint32_t>(node.config().commit_timeout_ms);
    target.foreign_keys = node.config().foreign_keys;
    target.statement_timeout_ms = node.config().statement_timeout_ms;
  });
  target.launcher_fence = vfs::launcher_fence(owned->data_dir());
  return target;
}

Target target_elsewhere() {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  if (all.remote == nullptr) return all.attached_target;
  const client::RemoteSettings& settings = all.remote->settings();
  return {.client = std::shared_ptr<client::Client>(all.remote),
          .database = settings.database,
          .timeout_ms = settings.timeout_ms,
          .quick_ms = settings.timeout_ms};
}

}  // namespace

Target target_of(sqlite3* db) {
  const auto owned = owned_of(db);
  if (!owned) return {owned.error()};
  Target target = *owned != nullptr ? target_here(*owned) : target_elsewhere();
  const char* const file = sqlite3_db_filename(db, "main");
  if (const auto info = vfs::connection_info(db); info.managed) {
    target.database = info.name;
    target.fence = info.fence;
    if (const char* const chosen = sqlite3_uri_parameter(file, "timeout_ms"))
      target.lock_wait_ms = std::strtoll(chosen, nullptr, 10);
  } else if (file != nullptr && *file != '\0' && target.client && !target.is_remote()) {
    const std::filesystem::path path(file);
    target.is_plain_file = same_directory(path.parent_path(), (*target.client)->traits().name + "/db");
    if (target.is_plain_file) target.database = path.filename();
  }
  return target;
}

client::Reply Target::ask(rpc::Call call) const {
  if (!client) return client.error();
  const std::uint32_t time_ms =
      call.timeout_ms != 0 || (rpc::operation(call.op).arguments & rpc::kTimeout) != 0 ? call.timeout_ms : quick_ms;
  return (*client)->ask(std::move(call), time_ms);
}

Result<std::optional<base::NodeId>> Target::node_with_files() const {
  if (is_remote()) HQL_TRY(refuse_remote());
  if (!client && client.error().code != Code::kNotStarted) return client.error();  // else the first open starts a node
  return owned_id;
}

Status Target::check_launcher_lock(std::uint32_t time_ms) const {
  if (!launcher_fence) return {};
  HQL_ASSIGN(reply, ask({rpc::Op::kLockCheck, launcher_fence->lock, launcher_fence->token, time_ms}));
  HQL_ASSIGN(held, rpc::decode_number(reply));
  if (held != 0) return {};
  return base::make_error(Code::kFenced, "the launcher of this program has lost the lock \"" + launcher_fence->lock +
                                             "\"; nothing was changed");
}

}  // namespace ext
