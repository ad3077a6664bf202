// Scratch: an empty database on which a request is compiled but not run, to find out whether it would write.
// A database is created by its first write and never by a read; otherwise
// every misspelt name would stay for ever. Only SQLite knows what writes.
// To compile some megabytes of SQL takes seconds, so Scratch has its own thread, which starts when it is first needed.
#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "base/bytes.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"

namespace exec {

class Scratch {
 public:
  // `loop` must outlive this object. `on_failure` is for its lane (base/lane.h).
  Scratch(base::Lane& loop, base::ThreadLane::FailureHandler on_failure);
  ~Scratch() { stop(); }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;

  // Any thread. Calls `done` on the loop lane. False: `request` (exec/request.h) would leave an empty database empty,
  // because it only reads, or fails before it writes. Errors: kCorrupt, kTooLarge (this is not a valid request),
  // kTimeout, kInterrupted. `done` must keep the bytes of `request` alive.
  void would_write(base::ByteView request, base::Micros deadline, std::function<void(base::Result<bool>)> done);
  // Ends the running work and joins the thread. After it nothing is answered. Must not be called on the loop lane.
  void stop();

 private:
  base::Result<bool> examine(base::ByteView request, base::Micros deadline);

  base::Lane& loop_;
  const base::ThreadLane::FailureHandler on_failure_;
  std::atomic<bool> stopping_{false};
  base::Mutex mutex_;
  std::unique_ptr<base::ThreadLane> lane_ GUARDED_BY(mutex_);
};

}  // namespace exec
