// How this process leaves its nodes: by hql_stop(), and at its end (ext/runtime.h).
#include <algorithm>
#include <exception>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "ext/node_table.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Status;

constexpr base::Micros kExitStopMax = 2 * base::kSecond;  // R2: for all nodes of the process together
// The part of that time for what has no deadline of its own: the last tasks of the lanes.
constexpr base::Micros kExitJoinMax = kExitStopMax / 4;
constexpr base::Micros kStopMin = base::kSecond;  // hql_stop(0) also seals and syncs

// Such a node must never be destroyed (server/owned_node.h).
bool has_stuck_statement(const Status& stopped) { return !stopped && stopped.error().code == base::Code::kTimeout; }

}  // namespace

Status stop_node(sqlite3* db, std::uint32_t timeout_ms, base::Micros backup_grace) {
  NodeTable& all = node_table();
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
      if (const auto remote = std::exchange(all.remote, nullptr)) {
        remote->close_idle();
        all.ended = true;
        targets_changed();
        return {};
      }
      attached = std::exchange(all.attached_id, {});
      all.ended |= static_cast<bool>(attached);
      all.attached.clear();
      if (all.attached_target.client) (*all.attached_target.client)->close_idle();
      all.attached_target = {};
      forget(all.homes, attached);
      all.user_mark.reset();
      watch.swap(all.owner_watch);
      targets_changed();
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
    targets_changed();
    ++all.stopping;
  }
  Status stopped = owned->stop(
      base::posix_env().now() + std::max(kStopMin, base::Micros{timeout_ms} * base::kMillisecond), backup_grace);
  const base::MutexLock lock(all.mutex);
  --all.stopping;
  has_stuck_statement(stopped) ? all.left.push_back(std::move(owned)) : static_cast<void>(--all.present);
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
    NodeTable& all = node_table();
    const base::MutexLock lock(all.mutex);
    nodes.swap(all.nodes);
    targets_changed();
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
      const Status stopped = owned->stop(end - kExitJoinMax);
      if (has_stuck_statement(stopped)) {
        static_cast<void>(new Owned(std::move(owned)));  // never destroyed
      } else if (!stopped) {
        base::log_error(stopped.error().message);
      }
      owned.reset();
      --node_table().present;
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

}  // namespace ext
