// NodeTable: the nodes that this process runs or uses, for the files behind ext/runtime.h. It lives as long as the process: no static
// destructor may run while threads of the host still do (R2). Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/mutex.h"
#include "client/remote.h"
#include "ext/home.h"
#include "ext/runtime.h"
#include "ext/target.h"
#include "server/mark.h"
#include "server/owned_node.h"
#include "vfs/process/attached.h"

namespace ext {

// Shared by the table and by calls in progress, which may end after a stop.
using Owned = std::shared_ptr<server::OwnedNode>;

struct NodeTable {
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
  std::unique_ptr<server::Mark> user_mark GUARDED_BY(mutex);
  Target attached_target GUARDED_BY(mutex);  // with the defaults of the owner to which it attached
  std::unique_ptr<base::ThreadLane> owner_watch GUARDED_BY(mutex);
  // The nodes of other hosts that this process uses; null: none. Shared with calls in progress.
  std::shared_ptr<client::Remote> remote GUARDED_BY(mutex);
  bool starting GUARDED_BY(mutex) = false;        // only one node starts at a time
  std::optional<Home> started GUARDED_BY(mutex);  // that one
  // hql_stop() was called, and hql_start() not since then. An open starts no node then: it would be another one, with the default configuration.
  bool ended GUARDED_BY(mutex) = false;
  // The nodes that this process uses. The last one is what its calls mean.
  std::vector<Home> homes GUARDED_BY(mutex);
  // In a forked child: those of its parent; after attach_later(): that one, without an id. It joins the last one at its first call.
  std::vector<Home> parents GUARDED_BY(mutex);
  bool joins GUARDED_BY(mutex) = false;
  // How many nodes are stopping. Their directories are still locked, so a start waits for them.
  int stopping GUARDED_BY(mutex) = 0;
  base::CondVar settled;
  bool hooked GUARDED_BY(mutex) = false;
  bool watches_forks GUARDED_BY(mutex) = false;
  // How many nodes may hold something, from before their start until after their stop.
  std::atomic<int> present{0};
  // In a forked child: the parent's table, which can never be destroyed. A leak checker finds it here, and reports nothing.
  const NodeTable* inherited = nullptr;
};

NodeTable& node_table();
// Changes targets_known().
void targets_changed();
// From now on a forked child gets a table of its own. Idempotent.
void watch_forks();
void forget(std::vector<Home>& homes, base::NodeId id);
// Whether both paths lead to the same directory. False if one of them does not exist.
bool same_directory(const std::string& a, const std::string& b);

// Null: no node runs here. A connection to a replicated database means the
// node on which it was opened, and no other. If that node is gone: kStopped.
base::Result<Owned> owned_of(sqlite3* db);
// kRefused: this process uses nodes of other hosts; the text says what to do instead.
base::Status refuse_remote();
// In a forked child that has not used its parent's node yet: attaches to it (ext/runtime_start.cc).
base::Status join_parents_node();

}  // namespace ext
