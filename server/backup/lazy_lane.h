// LazyLane: a lane whose thread starts with its first task, so that a node without backups has none. Any thread.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/lane.h"
#include "base/mutex.h"

namespace backup {

class LazyLane {
 public:
  LazyLane(std::string name, base::ThreadLane::FailureHandler on_failure)
      : name_(std::move(name)), on_failure_(std::move(on_failure)) {}
  ~LazyLane() { stop(); }
  LazyLane(const LazyLane&) = delete;
  LazyLane& operator=(const LazyLane&) = delete;

  // False: the lane was stopped, and `task` will not run.
  bool post(base::Task task) {
    const base::MutexLock lock(mutex_);
    if (!stopped_) lane().post(std::move(task));
    return !stopped_;
  }
  void post_at(base::Micros time, base::Task task) {
    const base::MutexLock lock(mutex_);
    if (!stopped_) lane().post_at(time, std::move(task));
  }
  // As ThreadLane::stop().
  void stop() {
    std::unique_ptr<base::ThreadLane> lane;
    {
      const base::MutexLock lock(mutex_);
      stopped_ = true;
      lane.swap(lane_);
    }
    if (lane) lane->stop();
  }

 private:
  base::ThreadLane& lane() REQUIRES(mutex_) {
    if (!lane_) lane_ = base::ThreadLane::start(name_, on_failure_, base::ThreadLane::Urgency::kPatient);
    return *lane_;
  }

  const std::string name_;
  const base::ThreadLane::FailureHandler on_failure_;
  base::Mutex mutex_;
  std::unique_ptr<base::ThreadLane> lane_ GUARDED_BY(mutex_);
  bool stopped_ GUARDED_BY(mutex_) = false;
};

}  // namespace backup
