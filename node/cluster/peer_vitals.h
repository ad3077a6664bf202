// PeerVitals: the last word of each connected node about itself, for people (server/api/admin/vitals.h). The node does not read it. Any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/mutex.h"

namespace node {

class PeerVitals {
 public:
  static constexpr std::size_t kSizeMax = std::size_t{32} << 10;  // of one word; longer ones are dropped

  void peer_up(base::NodeId id) {
    const base::MutexLock lock(mutex_);
    words_[id];
  }
  void peer_down(base::NodeId id) {
    const base::MutexLock lock(mutex_);
    words_.erase(id);
  }
  void hear(base::NodeId id, std::string_view word) {
    const base::MutexLock lock(mutex_);
    if (word.size() <= kSizeMax) words_[id] = word;
  }
  // "": that node has said nothing yet.
  [[nodiscard]] std::map<base::NodeId, std::string> all() const {
    const base::MutexLock lock(mutex_);
    return words_;
  }

 private:
  mutable base::Mutex mutex_;
  std::map<base::NodeId, std::string> words_ GUARDED_BY(mutex_);
};

}  // namespace node
