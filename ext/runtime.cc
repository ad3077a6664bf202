// Which node the calls of a connection mean (ext/runtime.h).
#include "ext/runtime.h"

#include <filesystem>

#include "base/log.h"
#include "ext/node_table.h"
#include "ext/owner_writes.h"
#include "server/service/ask.h"
#include "vfs/process/launcher_fence.h"
#include "vfs/shim.h"

namespace ext {

using base::Bytes;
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
      return base::make_error(Code::kRefused, "this process uses " + all.remote->settings()->text +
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

Result<Target> target_of(sqlite3* db) {
  HQL_ASSIGN(owned, owned_of(db));
  if (owned != nullptr) return Target{std::move(owned), {}, {}};
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  if (all.remote != nullptr) return Target{nullptr, all.remote->settings()->text, all.remote};
  if (all.attached.empty()) return not_started();
  return Target{nullptr, all.attached, {}, all.attached_place};
}

Result<std::unique_ptr<net::LocalClient>> line_to(const Target& target, std::uint32_t timeout_ms) {
  return target.remote != nullptr ? target.remote->line(timeout_ms) : server::line_to_owner(*target.place, timeout_ms);
}

std::optional<vfs::Fence> launcher_fence_of(const Target& target) {
  return vfs::launcher_fence(target.owned != nullptr ? target.owned->data_dir() : target.attached);
}

Status check_lock(const vfs::Fence& fence, std::uint32_t timeout_ms,
                  const std::function<Result<Bytes>(const rpc::Call&)>& ask) {
  HQL_ASSIGN(reply,
             ask({.op = rpc::Op::kLockCheck, .text = fence.lock, .number = fence.token, .timeout_ms = timeout_ms}));
  HQL_ASSIGN(held, rpc::decode_number(reply));
  if (held != 0) return {};
  return base::make_error(Code::kFenced,
                          "the launcher of this program has lost the lock \"" + fence.lock + "\"; nothing was changed");
}

Status check_launcher_lock(sqlite3* db) {
  HQL_ASSIGN(target, target_of(db));
  const std::optional<vfs::Fence> fence = launcher_fence_of(target);
  if (!fence) return {};
  return check_lock(*fence, defaults_of(db).timeout_ms,
                    [db](const rpc::Call& check) { return call(db, check, check.timeout_ms); });
}

Result<Bytes> call(sqlite3* db, const rpc::Call& request, std::uint32_t timeout_ms) {
  HQL_ASSIGN(target, target_of(db));
  if (target.remote != nullptr) return target.remote->ask(request, timeout_ms);
  return target.owned != nullptr ? server::ask(*target.owned, 0, request, timeout_ms)
                                 : call_owner(*target.place, request, timeout_ms);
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
    NodeTable& all = node_table();
    const base::MutexLock lock(all.mutex);
    if (all.remote != nullptr) return {all.remote->settings()->database, all.remote->settings()->timeout_ms};
    return all.attached.empty() ? CallDefaults() : all.attached_defaults;
  }
  CallDefaults defaults{{}, 0};
  const bool running = (*owned)->use([&defaults](node::Node& node) {
    const node::Config& config = node.config();
    defaults = {config.filename_db, static_cast<std::uint32_t>(config.commit_timeout_ms), config.foreign_keys,
                config.statement_timeout_ms};
  });
  return running ? defaults : CallDefaults();
}

std::string database_of(sqlite3* db) {
  const auto info = vfs::connection_info(db);
  const std::string own = info.managed ? info.name : opened_plainly(db);
  return own.empty() ? defaults_of(db).database : own;
}

void set_attached_database(const std::string& name) {
  NodeTable& all = node_table();
  const base::MutexLock lock(all.mutex);
  all.attached_defaults.database = name;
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
    NodeTable& all = node_table();
    const base::MutexLock lock(all.mutex);
    data_dir = all.attached;
  }
  if (data_dir.empty()) return {};
  const std::filesystem::path path(file);
  return same_directory(path.parent_path(), data_dir + "/db") ? path.filename().string() : std::string();
}

}  // namespace ext
