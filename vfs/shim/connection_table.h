// The nodes that are bound to the VFS, and the open main database files of each. Any thread.
// A shim method that uses a node's Gate or Database holds a NodeUse meanwhile. unbind_node()
// refuses new ones, waits until the last one ends, and then takes the Database from every
// connection. So nothing uses a pointer of a stopped node afterwards (R2).
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/sqlite.h"
#include "vfs/process/fork.h"
#include "vfs/shim.h"
#include "vfs/snapshot/self_contained.h"

namespace vfs {

class ShimConnection;

// One binding of a node. The table and the connections that were opened
// through it share it; connections may live longer than the binding.
class BoundNode {
 public:
  explicit BoundNode(NodeBinding binding);

  [[nodiscard]] const NodeBinding& binding() const { return binding_; }
  [[nodiscard]] Gate& gate() const { return *binding_.gate; }
  [[nodiscard]] const std::string& db_dir() const { return db_dir_; }  // <data_dir>/db
  [[nodiscard]] bool stopped() const { return stopped_.load(); }
  // The process was forked since: the node is the parent's, and so is everything behind this object. Its mutex may be locked for ever.
  [[nodiscard]] bool inherited() const { return made_at_ != fork_count(); }
  [[nodiscard]] base::Error stopped_error() const;

  // Call these inside a NodeUse.
  KnownCalls& known_calls() { return known_calls_; }
  void add(ShimConnection& connection);
  void add_writers(const sqlite3* db, const ShimConnection* except, std::vector<ShimConnection*>& found);
  void add_names(const sqlite3* db, std::vector<std::string>& found);
  base::Index snapshot_of(const sqlite3* db);
  // May be called at any time. After stop() there is nothing left to remove.
  void remove(ShimConnection& connection);
  void stop();

 private:
  friend class NodeUse;
  bool enter();
  void leave();

  const unsigned made_at_ = fork_count();
  const NodeBinding binding_;
  const std::string db_dir_;
  KnownCalls known_calls_;
  std::atomic<bool> stopped_{false};
  std::atomic<int> inside_{0};
  base::Mutex mutex_;
  base::CondVar left_;
  std::vector<ShimConnection*> connections_ GUARDED_BY(mutex_);
};

// While it exists, the node's Gate and Databases exist too. False when the node is stopped, or inherited.
class NodeUse {
 public:
  explicit NodeUse(BoundNode& node) : node_(node), inside_(node.enter()) {}
  ~NodeUse() {
    if (inside_) node_.leave();
  }
  NodeUse(const NodeUse&) = delete;
  NodeUse& operator=(const NodeUse&) = delete;
  explicit operator bool() const { return inside_; }

 private:
  BoundNode& node_;
  const bool inside_;
};

// The node that `wanted` names, or the only one there is. If there
// is none, calls the autostart function (without holding a lock).
// Errors: kNotStarted, kArgument (there are several nodes, or not this one).
base::Result<std::shared_ptr<BoundNode>> choose_node(std::optional<base::NodeId> wanted);
// The board of that node. If it has stopped, one that nobody looks at.
std::shared_ptr<ActivityBoard> board_of(base::NodeId node);
// The node whose database directory contains `path`, and the rest of the path. Null when there is none.
// If it is the node of the parent, and this process has not used that since the fork, it does now.
std::pair<std::shared_ptr<BoundNode>, std::string> node_of_path(const std::string& path);
// In a forked child: its own binding to the node of `inherited`, which is made if need be. kForked, kStopped; errors of choose_node().
base::Result<std::shared_ptr<BoundNode>> own_binding(const BoundNode& inherited);
// The main database files of `db`, in any schema, whose transactions hold WRITER, except `except`.
// The caller must be inside a call of that handle, so that the files cannot change meanwhile.
std::vector<ShimConnection*> writers_of(const sqlite3* db, const ShimConnection* except);
// Counts the main files of databases that connections have open, also when their node was stopped.
void count_open_file(int change);
// Installs handlers for pthread_atfork, also those of vfs/process/fork.h. A child that is forked while a node is
// bound, or such a file open, inherits files.
// Idempotent. kInternal when out of memory.
base::Status watch_for_fork();

}  // namespace vfs
