// IdleConnections: connections of the shim that wait for their next user, because PHP opens its database for each request. Any thread.
#pragma once

#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/os/posix_env.h"
#include "base/sqlite_handle.h"

namespace cli::mount {

class IdleConnections {
 public:
  // Null: there is none.
  base::Connection take() {
    const base::MutexLock lock(mutex_);
    if (all_.empty()) return nullptr;
    base::Connection db = std::move(all_.back());
    all_.pop_back();
    return db;
  }

  void give(base::Connection db) {
    const base::MutexLock lock(mutex_);
    used_at_ = base::now();
    if (all_.size() < kCountMax) all_.push_back(std::move(db));
  }

  void close_unused(base::Micros time = kIdleMax) {
    std::vector<base::Connection> closing;
    const base::MutexLock lock(mutex_);
    if (base::now() >= used_at_ + time) closing.swap(all_);
  }

 private:
  static constexpr std::size_t kCountMax = 4;
  static constexpr base::Micros kIdleMax = 5 * base::kSecond;  // a pattern may have thousands of databases

  base::Mutex mutex_;
  std::vector<base::Connection> all_ GUARDED_BY(mutex_);
  base::Micros used_at_ GUARDED_BY(mutex_) = 0;
};

}  // namespace cli::mount
