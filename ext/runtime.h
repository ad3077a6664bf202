// The nodes of this process: starting and stopping nodes, attaching to the node of another process.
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
#include "server/new_owner.h"
#include "vfs/gate.h"

namespace ext {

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
// From now on, hql_* calls of this process go to nodes of other hosts (client/remote.h), which must answer now. Plain SQL on replicated databases is
// refused. Errors: those of read_remote() and Remote::reach(); kMisuse: this process uses a node of its own host.
base::Status use_remote(const std::string& addresses, const std::string& options);
// The gate of that node, after attach_to_owner().
vfs::Gate* attached_gate();
// The owner of that node has answered with this applied index. Does nothing in other processes.
void note_owners_applied(base::Index index);

// Prints a text for the person at this program (base::tell_once()),
// and adds an event of this kind to the nodes of the process.
void tell(const std::string& kind, const std::string& text);

// `defaults = "hiqlite"`: the program's own connections to replicated databases begin with foreign keys enforced. The last start decides.
// Without a lock, because a node that is starting opens connections too.
inline std::atomic<bool> g_foreign_keys_everywhere{false};
// The options of hql_remote('unix:...'). They replace the owner's `filename_db`, and the times of all calls but those about backups.
void set_attached_options(const std::optional<std::string>& database, std::optional<std::uint32_t> timeout_ms);

}  // namespace ext
