// Target: what the hql_* calls of one connection mean: which node, which database, how long, and behind which fences. Only
// target_of() decides that. A value; any thread.
#pragma once

#include "base/sqlite.h"
#include "client/client.h"
#include "node/config/config.h"
#include "vfs/pipeline/fence.h"

namespace server {
class OwnedNode;
}

namespace ext {

base::Error not_started();

struct Target {
  // The node of the connection's main database; without one, the node that was started last; without a node in this process, the
  // attached owner, or nodes of other hosts. Errors: kNotStarted; kStopped: the main database's node was stopped.
  base::Result<std::shared_ptr<client::Client>> client = not_started();  // shared with other connections
  std::weak_ptr<server::OwnedNode> owned;                                // if the node is of this process
  std::optional<base::NodeId> owned_id;
  // For a call that names none: the main database if that is one of the node's, else the option `db`, else `filename_db`.
  std::string database;
  bool is_plain_file = false;  // the main database is that one, opened without the VFS
  // For calls that name no time.
  std::uint32_t timeout_ms = static_cast<std::uint32_t>(node::Config().commit_timeout_ms);
  std::uint32_t quick_ms = 5'000;            // what a node answers by itself
  std::uint32_t admin_ms = 30'000;           // members, leadership, snapshots, and explicit waits
  std::optional<std::int64_t> lock_wait_ms;  // of migrations and imports, if the user has chosen it
  bool foreign_keys = false;                 // the key; for migrations, which run in the caller's process
  int statement_timeout_ms = node::Config().statement_timeout_ms;  // the key; for exec/jail/jailed.h
  std::optional<vfs::Fence> fence;                                 // of the connection
  std::optional<vfs::Fence> launcher_fence;                        // vfs/process/launcher_fence.h

  // Client::ask(), for as long as the call says; without a time of its own, for quick_ms.
  [[nodiscard]] client::Reply ask(rpc::Call call) const;
  [[nodiscard]] bool is_remote() const { return client && (*client)->traits().transport == client::Transport::kRemote; }
  // For what needs the files of a node: `owned_id`. kStopped; kRefused: the nodes are of other hosts.
  [[nodiscard]] base::Result<std::optional<base::NodeId>> node_with_files() const;
  // Before an operation whose log entry has no room for a fence. kFenced: a quorum says that the launcher's lock has ended.
  [[nodiscard]] base::Status check_launcher_lock(std::uint32_t time_ms) const;
};

Target target_of(sqlite3* db);
// Whoever keeps a target asks again when this number has changed: a node was started or stopped, the process was attached or forked. Never 0.
std::uint64_t targets_known();

}  // namespace ext
