// ClusterLock: a lock of the cluster under which `hiqlite run` lets a process run.
//
// A process cannot be fenced, so the lock works as a lease. Its holder has a quorum confirm it again and again, and may run for one lease
// time after it has asked for the last confirmation. The next holder waits that long, unless the former one has said that its process is
// gone: a counter of the lock's name has the holder's lease time until then.
//
// Main thread. A thread of its own talks with the node.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/lane.h"
#include "base/result.h"
#include "base/sqlite_handle.h"

namespace cli {

class ClusterLock {
 public:
  // Begins to wait for it. `host`: has the extension, which is attached to the node.
  ClusterLock(base::Connection host, std::string key, base::Micros lease);
  // Releases it: nothing may run under it any more.
  ~ClusterLock();
  ClusterLock(const ClusterLock&) = delete;
  ClusterLock& operator=(const ClusterLock&) = delete;

  // Until when (base::now()) a process may run. 0: the lock was not held yet.
  [[nodiscard]] base::Micros valid_until() const { return valid_until_.load(); }
  [[nodiscard]] bool is_lost() const { return lost_.load(); }

 private:
  // Its thread.
  void acquire();
  void confirm();
  void release();

  const base::Connection host_;
  const std::string key_;
  const base::Micros lease_;
  std::string token_;
  base::Micros usable_at_ = 0;
  std::atomic<base::Micros> valid_until_{0};
  std::atomic<bool> lost_{false};
  std::atomic<bool> ending_{false};
  std::unique_ptr<base::ThreadLane> lane_;
};

}  // namespace cli
