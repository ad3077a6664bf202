// The nodes of this process: which node a connection's call means,
// starting and stopping nodes, attaching to the node of another process.
// Any SQL thread. No mutex is held while a node starts, stops or answers.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "client/rpc/call.h"
#include "net/local/local_client.h"
#include "node/config/config.h"
#include "server/new_owner.h"
#include "vfs/gate.h"
#include "vfs/pipeline/fence.h"

namespace server {
class OwnedNode;
}

namespace ext {

class Remote;

// hql_start. `config` is a TOML path or JSON text. Without it: HQL_CONFIG,
// then ./hiqlite.toml, then the embedded node (ARCHITECTURE 13).
// Returns the node's id at once. If a node for this data directory runs
// already, that is a success. For another directory it starts another node.
// If another process owns that node, this one attaches to it (vfs/process/attached.h).
// A process that was forked from one with a node only attaches: without a configuration to the node of its parent. If nobody runs
// that node, it starts `hiqlite serve` (server/new_owner.h).
// Errors: kConfig, kOwned, kAddress, kCorrupt, kIo, kNotStarted, kPermission.
base::Result<base::NodeId> start_node(const std::optional<std::string>& config);
// For an open through the VFS when no node runs: the same as
// start_node() without a configuration. kRefused in an attached process.
base::Status start_for_open();
// Stops the node that a call of `db` means, within about `timeout_ms`. Errors: kNotStarted, kStopped.
base::Status stop_node(sqlite3* db, std::uint32_t timeout_ms, base::Micros backup_grace);
void stop_all_nodes();
// From now on, hql_* calls of this process go to the process behind `<data_dir>/sock`.
// Waits until the plain files have what that node knew to be committed when it started.
// kNotFound: nobody answers there. kTimeout: attached, but the files are still behind.
base::Result<base::NodeId> attach_to_owner(server::NodePlace place);
inline base::Result<base::NodeId> attach_to_owner(const std::string& data_dir) {
  return attach_to_owner(server::NodePlace{data_dir});
}
// The same at the first call or open that needs a node, and it then waits for an owner. This process never starts one. For `hiqlite run`.
void attach_later(const std::string& data_dir);
// From now on, hql_* calls of this process go to nodes of other hosts (ext/remote.h), which must answer now. Plain SQL on replicated databases is
// refused. Errors: those of read_remote() and Remote::reach(); kMisuse: this process uses a node of its own host.
base::Status use_remote(const std::string& addresses, const std::string& options);
// The gate of that node, after attach_to_owner().
vfs::Gate* attached_gate();
// The owner of that node has answered with this applied index. Does nothing in other processes.
void note_owners_applied(base::Index index);

// Prints a text for the person at this program (base::tell_once()),
// and adds an event of this kind to the nodes of the process.
void tell(const std::string& kind, const std::string& text);

// The node that the calls of a connection mean: the node of its main database; without one, the
// node that was started last; without a node in this process, the attached owner, or nodes of other hosts.
struct Target {
  std::shared_ptr<server::OwnedNode> owned;  // shared with the table of nodes and with other calls
  std::string attached;            // if `owned` is null: the data directory of the owner, or the addresses of `remote`
  std::shared_ptr<Remote> remote;  // shared with other calls
  std::shared_ptr<const server::NodePlace> place = nullptr;  // of the owner; shared with other calls
};
// Errors: kNotStarted, kStopped (the main database's node was stopped).
base::Result<Target> target_of(sqlite3* db);
// Whoever keeps a target asks again when this number has changed: a node was started or stopped, the process was attached or forked. Never 0.
std::uint64_t targets_known();
// A connection of its own to a target that is not in this process. Errors: those of line_to_owner(), or of Remote::line().
base::Result<std::unique_ptr<net::LocalClient>> line_to(const Target& target, std::uint32_t timeout_ms);
// The fence of vfs/process/launcher_fence.h, if it is for that node.
std::optional<vfs::Fence> launcher_fence_of(const Target& target);
// Before an operation whose log entry has no room for a fence. kFenced: a quorum says that the launcher's lock has ended. Errors of `ask`.
base::Status check_lock(const vfs::Fence& fence, std::uint32_t timeout_ms,
                        const std::function<base::Result<base::Bytes>(const rpc::Call&)>& ask);
// The same for the node of the connection, if this process has such a fence.
base::Status check_launcher_lock(sqlite3* db);
// Sends one request to that node. Waits at most `timeout_ms` and a little more for the answer.
// Errors: those of target_of() and of the operation.
base::Result<base::Bytes> call(sqlite3* db, const rpc::Call& request, std::uint32_t timeout_ms);
// The same node, if it is one of this process. Errors: kStopped.
base::Result<std::optional<base::NodeId>> node_of(sqlite3* db);
// For what needs the files of a node. kRefused: this process uses nodes of other hosts; the text says what to do instead.
base::Status refuse_remote();
// Whether calls of the connection go to nodes of other hosts.
bool uses_remote(sqlite3* db);
// The defaults for calls to that node. An attached process has those of the owner to which it attached.
struct CallDefaults {
  std::string database;
  std::uint32_t timeout_ms = static_cast<std::uint32_t>(node::Config().commit_timeout_ms);
  bool foreign_keys = false;  // the key; for migrations, which run in the caller's process
  int statement_timeout_ms = node::Config().statement_timeout_ms;  // the key; for exec/jail/jailed.h
};
CallDefaults defaults_of(sqlite3* db);
// `defaults = "hiqlite"`: the program's own connections to replicated databases begin with foreign keys enforced. The last start decides.
// Without a lock, because a node that is starting opens connections too.
inline std::atomic<bool> g_foreign_keys_everywhere{false};
// The database of that node whose file is the connection's main database, opened without the VFS. Empty: there is none.
std::string opened_plainly(sqlite3* db);
// The database that a call without a name means: the connection's main database if that is one of the node's, else the default.
std::string database_of(sqlite3* db);
// Replaces `filename_db` as the default of this attached process.
void set_attached_database(const std::string& name);

}  // namespace ext
