// Topics: how many messages each topic has had. The messages
// are not stored: listeners get them when they are committed.
// Loop lane, except list() and last().
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "cache/caches.h"
#include "cache/command.h"
#include "cache/results.h"

namespace cache {

class Topics {
 public:
  static constexpr std::size_t kCountMax = 100'000;
  [[nodiscard]] std::map<std::string, std::uint64_t> list() const;   // any thread
  [[nodiscard]] std::uint64_t last(const std::string& topic) const;  // the position of its last message; any thread

  base::Result<Value> apply(const Position& at, const Notify& notify);  // the position; kFull beyond kCountMax topics
  // Messages since the last call, in the order of the log.
  std::vector<SharedMessage> take_messages() { return std::exchange(messages_, {}); }
  void save(base::Writer& out) const;
  void load(base::Reader& in);

 private:
  std::vector<SharedMessage> messages_;
  mutable base::Mutex mutex_;
  std::map<std::string, std::uint64_t> last_ GUARDED_BY(mutex_);  // positions
};

}  // namespace cache
