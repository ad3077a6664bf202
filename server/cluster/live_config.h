// LiveConfig: the configuration of a running node, with the present settings of its cluster. Any thread.
#pragma once

#include <memory>
#include <utility>

#include "base/mutex.h"
#include "node/config/config.h"

namespace server {

class LiveConfig {
 public:
  // Shared with its readers, who keep it while they work.
  [[nodiscard]] std::shared_ptr<const node::Config> get() const {
    const base::MutexLock lock(mutex_);
    return config_;
  }
  void set(node::Config config) {
    auto next = std::make_shared<const node::Config>(std::move(config));
    const base::MutexLock lock(mutex_);
    config_.swap(next);
  }

 private:
  mutable base::Mutex mutex_;
  std::shared_ptr<const node::Config> config_ GUARDED_BY(mutex_);
};

}  // namespace server
