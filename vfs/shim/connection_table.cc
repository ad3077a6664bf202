// The nodes that are bound to the VFS, and their connections (vfs/shim/connection_table.h).
#include "vfs/shim/connection_table.h"

#include <pthread.h>

#include <algorithm>

#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

struct Table {
  base::Mutex mutex;
  std::vector<std::shared_ptr<BoundNode>> nodes GUARDED_BY(mutex);  // with those of the parent, which stay as they are
  std::function<base::Status()> autostart GUARDED_BY(mutex);
  int bound GUARDED_BY(mutex) = 0;  // `nodes`, and those that unbind_node() still waits for
  std::atomic<int> open_files{0};
};

// Never destroyed: threads of the host may be inside SQLite while the process exits (R2).
Table& table() {
  static Table* const only = new Table;
  return *only;
}

// fork() copies only one thread. The mutex is held during the fork,
// so that in the child the table is complete and the mutex is free.
void before_fork() NO_THREAD_SAFETY_ANALYSIS { table().mutex.lock(); }
void after_fork_in_parent() NO_THREAD_SAFETY_ANALYSIS { table().mutex.unlock(); }
void after_fork_in_child() NO_THREAD_SAFETY_ANALYSIS {
  Table& all = table();
  if (all.bound > 0 || all.open_files.load() > 0) inherit_files();
  all.bound = 0;
  all.mutex.unlock();
}

base::Result<std::shared_ptr<BoundNode>> choose_bound(std::optional<base::NodeId> wanted) {
  Table& all = table();
  base::MutexLock lock(all.mutex);
  std::string ids;
  std::shared_ptr<BoundNode> last;
  int count = 0;
  for (const auto& node : all.nodes) {
    if (node->inherited()) continue;
    if (wanted == node->binding().id) return node;
    ids += (ids.empty() ? "" : ", ") + std::to_string(node->binding().id.value);
    last = node;
    ++count;
  }
  if (count == 0)
    return base::make_error(base::Code::kNotStarted, "no node runs in this process; SELECT hql_start() starts one");
  if (wanted)
    return base::make_error(base::Code::kArgument, "node=" + std::to_string(wanted->value) +
                                                       ": no such node in this process (running: " + ids + ")");
  if (count > 1)
    return base::make_error(base::Code::kArgument, "several nodes run in this process (" + ids +
                                                       "); say which one: file:<name>?vfs=hiqlite&node=<id>");
  return last;
}

std::pair<std::shared_ptr<BoundNode>, std::string> find_by_path(const std::string& path) {
  std::pair<std::shared_ptr<BoundNode>, std::string> found;
  Table& all = table();
  base::MutexLock lock(all.mutex);
  for (const auto& node : all.nodes) {
    const std::string prefix = node->db_dir() + "/";
    if (path.rfind(prefix, 0) != 0) continue;
    found = {node, path.substr(prefix.size() + (path[prefix.size()] == '/' ? 1 : 0))};  // see note_resolved()
    if (!node->inherited()) break;
  }
  return found;
}

}  // namespace

BoundNode::BoundNode(NodeBinding binding) : binding_(std::move(binding)), db_dir_(binding_.data_dir + "/db") {}

base::Error BoundNode::stopped_error() const {
  return base::make_error(base::Code::kStopped, "node " + std::to_string(binding_.id.value) +
                                                    " was stopped; close this connection and open it again");
}

bool BoundNode::enter() {
  if (inherited()) return false;
  inside_.fetch_add(1);
  if (!stopped_.load()) return true;
  leave();
  return false;
}

void BoundNode::leave() {
  if (inside_.fetch_sub(1) != 1) return;
  if (!stopped_.load()) return;
  base::MutexLock lock(mutex_);
  left_.notify_all();
}

void BoundNode::add(ShimConnection& connection) {
  base::MutexLock lock(mutex_);
  connections_.push_back(&connection);
}

void BoundNode::remove(ShimConnection& connection) {
  base::MutexLock lock(mutex_);
  connections_.erase(std::remove(connections_.begin(), connections_.end(), &connection), connections_.end());
}

void BoundNode::add_writers(const sqlite3* db, const ShimConnection* except, std::vector<ShimConnection*>& found) {
  base::MutexLock lock(mutex_);
  for (ShimConnection* const connection : connections_)
    if (connection != except && connection->db.load() == db && connection->lock.is_writing())
      found.push_back(connection);
}

void BoundNode::add_names(const sqlite3* db, std::vector<std::string>& found) {
  base::MutexLock lock(mutex_);
  for (const ShimConnection* const connection : connections_)
    if (connection->db.load() == db) found.push_back(connection->name);
}

base::Index BoundNode::snapshot_of(const sqlite3* db) {
  base::MutexLock lock(mutex_);
  base::Index oldest;
  for (ShimConnection* const connection : connections_) {
    if (connection->db.load() != db || !connection->view.open) continue;
    // An attached process may have heard the index only since. It counts if the files are still those of the snapshot.
    if (connection->database != nullptr && connection->database->is_attached()) {
      const base::Index applied = gate().applied();
      if (connection->pin.look() == connection->pin.header())
        connection->snapshot = std::max(connection->snapshot, applied);
    }
    const base::Index snapshot = std::max(connection->snapshot, base::Index{1});
    if (!oldest || snapshot < oldest) oldest = snapshot;
  }
  return oldest;
}

void BoundNode::stop() {
  stopped_.store(true);
  base::MutexLock lock(mutex_);
  while (inside_.load() != 0) left_.wait(mutex_);
  // remove() waits for the mutex, so every connection in this list still exists. None of their methods is running.
  for (ShimConnection* const connection : connections_) connection->cut_off();
  connections_.clear();
}

std::shared_ptr<ActivityBoard> board_of(base::NodeId node) {
  const auto bound = choose_bound(node);
  return bound ? (*bound)->binding().activity : std::make_shared<ActivityBoard>();
}

base::Result<std::shared_ptr<BoundNode>> choose_node(std::optional<base::NodeId> wanted) {
  auto chosen = choose_bound(wanted);
  if (chosen || chosen.error().code != base::Code::kNotStarted) return chosen;
  std::function<base::Status()> start;
  {
    Table& all = table();
    base::MutexLock lock(all.mutex);
    start = all.autostart;
  }
  // If the executor's node is not bound, it is stopping. Do not start a node
  // then: the start would wait for the stop, and the stop for the executor.
  if (!start || executor_opens()) return chosen;
  HQL_TRY(start());
  return choose_bound(wanted);
}

std::pair<std::shared_ptr<BoundNode>, std::string> node_of_path(const std::string& path) {
  auto found = find_by_path(path);
  if (found.first && found.first->inherited() && choose_node(std::nullopt)) found = find_by_path(path);
  return found;
}

base::Result<std::shared_ptr<BoundNode>> own_binding(const BoundNode& inherited) {
  const std::string path = inherited.db_dir() + "/";
  if (const auto found = find_by_path(path).first; found != nullptr && found->inherited())
    HQL_TRY(choose_node(std::nullopt));
  const std::shared_ptr<BoundNode> own = find_by_path(path).first;
  if (own == nullptr) return inherited.stopped_error();
  if (!own->inherited()) return own;
  return base::make_error(base::Code::kForked,
                          "this connection is to the node of " + inherited.binding().data_dir +
                              ", which only the parent of this process uses; call hql_start() with its configuration");
}

std::vector<ShimConnection*> writers_of(const sqlite3* db, const ShimConnection* except) {
  std::vector<ShimConnection*> found;
  Table& all = table();
  base::MutexLock lock(all.mutex);
  for (const auto& node : all.nodes)
    if (!node->inherited()) node->add_writers(db, except, found);
  return found;
}

std::vector<std::string> databases_of(void* db) {
  std::vector<std::string> found;
  Table& all = table();
  base::MutexLock lock(all.mutex);
  for (const auto& node : all.nodes)
    if (!node->inherited()) node->add_names(static_cast<sqlite3*>(db), found);
  return found;
}

base::Index snapshot_of(void* db) {
  Table& all = table();
  base::MutexLock lock(all.mutex);
  for (const auto& node : all.nodes)
    if (const base::Index found = node->inherited() ? base::Index{} : node->snapshot_of(static_cast<sqlite3*>(db)))
      return found;
  return {};
}

void count_open_file(int change) { table().open_files.fetch_add(change); }

// The handlers that are installed first get their mutexes last.
base::Status watch_for_fork() {
  HQL_TRY(watch_sqlite_for_fork());
  static const int failed = ::pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
  if (failed == 0) return base::ok();
  return base::make_error(base::Code::kInternal, "pthread_atfork: out of memory");
}

void bind_node(NodeBinding binding) {
  if (!binding.activity) binding.activity = std::make_shared<ActivityBoard>();
  CHECK(binding.gate != nullptr);
  CHECK(static_cast<bool>(binding.find));
  auto node = std::make_shared<BoundNode>(std::move(binding));
  Table& all = table();
  base::MutexLock lock(all.mutex);
  all.nodes.push_back(std::move(node));
  ++all.bound;
}

void unbind_node(base::NodeId id) {
  std::shared_ptr<BoundNode> gone;
  {
    Table& all = table();
    base::MutexLock lock(all.mutex);
    const auto at = std::find_if(all.nodes.begin(), all.nodes.end(),
                                 [id](const auto& node) { return node->binding().id == id && !node->inherited(); });
    if (at == all.nodes.end()) return;
    gone = *at;
    all.nodes.erase(at);
  }
  gone->stop();
  Table& all = table();
  base::MutexLock lock(all.mutex);
  --all.bound;
}

void set_autostart(std::function<base::Status()> start) {
  Table& all = table();
  base::MutexLock lock(all.mutex);
  all.autostart = std::move(start);
}

}  // namespace vfs
