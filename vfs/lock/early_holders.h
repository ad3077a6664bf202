// EarlyHolders: the connections of this process that got the write lock of one database before the commits ahead of them were
// published (R23; ARCHITECTURE 5.3). A doomed connection can still be listed beside the real holder. SQL threads.
//
// In SQLite nothing commits under a write lock. So the holder may read through a second connection, and then write what it has read.
// That read must not miss a pending commit. It waits until one of these happens:
//
//   the commits are published       the read sees them
//   the holder ends                 so the holder did not need this read
//   they fail, or time runs out     the reader dooms the holder, and goes on
#pragma once

#include <atomic>
#include <cstdint>
#include <thread>
#include <vector>

#include "base/ids.h"
#include "base/mutex.h"

namespace vfs {

class ShimConnection;

class EarlyHolders {
 public:
  // On the thread that has got the lock. `group`: the newest that is pending.
  void add(ShimConnection& holder, std::uint64_t group);
  // Its commit begins, or it has ended. Idempotent. True: a reader has doomed it.
  bool remove(const ShimConnection& holder);
  // Before a snapshot without the write lock, inside a NodeUse.
  void await_their_base(ShimConnection& reader);

 private:
  struct Hold {
    std::uint64_t number = 0;
    ShimConnection* holder = nullptr;  // valid while the hold is listed
    std::uint64_t group = 0;
    base::Micros since = 0;
    std::thread::id thread;
    bool is_statement = false;  // a self-contained write: only its hooks can read for it, on its thread
    bool is_doomed = false;
  };

  // Null: the hold has ended, or needs no wait any more.
  Hold* find(const Hold& hold) REQUIRES(mutex_);
  bool erase(const ShimConnection* holder) REQUIRES(mutex_);
  void await(ShimConnection& reader, const Hold& hold);

  std::atomic<bool> any_{false};
  base::Mutex mutex_;
  base::CondVar ended_;
  std::vector<Hold> holds_ GUARDED_BY(mutex_);
  std::uint64_t numbered_ GUARDED_BY(mutex_) = 0;
};

}  // namespace vfs
