// ClusterLock: a lock of the cluster under which `hiqlite run` lets a process run.
//
// The lock belongs to a session of the launcher (cache::Session), so it outlives a restart of the node. The session is a lease: the log frees the
// lock one lease time after the last renewal, or after the last election. The holder counts that time from before it asked, so its own view
// ends first. The token fences the writes of a process that runs longer all the same.
//
// Beside the only voter the lease has no end: the node renews the session for as long as the launcher lives (node/session/renewals.h).
//
// Main thread. A thread of its own talks with the node.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"
#include "cache/command.h"
#include "cli/run/watchdog.h"
#include "client/client.h"
#include "server/mark.h"
#include "vfs/pipeline/fence.h"

namespace cli {

class ClusterLock {
 public:
  // Begins to wait for it. `fence_key`: `key`, or a second lock that only the holder of `key` takes. It begins and ends with the first.
  ClusterLock(std::string data_dir, std::string key, std::string fence_key, base::Micros lease);
  // Releases it: nothing may run under it any more.
  ~ClusterLock();
  ClusterLock(const ClusterLock&) = delete;
  ClusterLock& operator=(const ClusterLock&) = delete;

  // For how long a process may still run. 0 or less: the lock was not held yet, or is not confirmed.
  [[nodiscard]] base::Micros time_left() const { return valid_until_.load() - lease_clock(); }
  // Whether a process may start.
  [[nodiscard]] bool is_held() const { return !is_lost() && time_left() > timer_.margins().term; }
  [[nodiscard]] bool is_lost() const { return lost_.load(); }
  [[nodiscard]] const LeaseTimer& timer() const { return timer_; }
  // Why the process under this lock had to end, for people.
  [[nodiscard]] std::string why_ended() const;
  // Once the lock was held.
  [[nodiscard]] vfs::Fence fence() const { return {fence_key_, token_.load()}; }

 private:
  // Its thread.
  base::Result<base::Bytes> ask(rpc::Call call);
  base::Result<base::Value> apply(const cache::Command& command);
  base::Result<base::Value> try_lock();
  base::Result<bool> is_held_with(std::uint64_t token);
  base::Result<std::int64_t> renew();
  void set_end(base::Micros end);
  void note_trouble(std::string trouble);
  void extend(base::Micros asked, std::int64_t answer);
  bool take_fence_lock();
  void acquire();
  void await_release(std::uint64_t token);
  void confirm();
  void release();

  const std::string data_dir_;
  const std::string key_;
  const std::string fence_key_;
  const base::Micros lease_;
  const LeaseTimer timer_;
  client::SocketClient node_{data_dir_};
  client::Session line_;
  cache::Session session_;
  bool has_session_ = true;     // false: the node is of a release without sessions of processes
  base::Micros usable_at_ = 0;  // when the lease of a launcher of an earlier release ends; 0: there was none
  server::Mark mark_;           // set while the lease has no end
  mutable base::Mutex mutex_;
  std::string trouble_ GUARDED_BY(mutex_);      // what keeps the next renewal from succeeding
  bool is_overdue_ GUARDED_BY(mutex_) = false;  // the process has got SIGTERM, so trouble_ stays
  std::atomic<std::uint64_t> token_{0};         // of fence_key_, before any process runs
  std::atomic<base::Micros> valid_until_{0};
  std::atomic<bool> lost_{false};
  std::atomic<bool> ending_{false};
  std::unique_ptr<base::ThreadLane> lane_;
};

// The connected members that would write during --init-exclusive, as "node 2". Any thread.
base::Result<std::set<std::string>> members_without_holds(const std::string& data_dir);

}  // namespace cli
