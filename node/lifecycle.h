// Lifecycle: how far the life of a node has come, and why it ended. Loop lane, but for what says otherwise.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/mutex.h"
#include "base/result.h"

namespace node {

enum class Phase : std::uint8_t {
  kOpened,  // nothing runs yet
  kRunning,
  kStopping,  // takes nothing new, and ends what it has begun
  kPoisoned,  // at its end by an error, until it is started again
  kStopped,
};

class Lifecycle {
 public:
  Lifecycle();
  ~Lifecycle();
  Lifecycle(const Lifecycle&) = delete;
  Lifecycle& operator=(const Lifecycle&) = delete;

  // --- any thread
  // Why nothing can be committed through this node again.
  [[nodiscard]] base::Status still_alive() const;
  // A task let an exception out (no memory): what it worked on is half done, so no state of the node may be used again. Gives back some
  // memory for the way to the end.
  void break_off() noexcept;
  [[nodiscard]] bool broken() const { return broken_.load(); }

  // --- loop lane
  [[nodiscard]] Phase phase() const { return phase_; }
  [[nodiscard]] bool started() const { return phase_ != Phase::kOpened; }
  [[nodiscard]] bool stopping() const { return phase_ == Phase::kStopping; }
  [[nodiscard]] bool over() const { return phase_ >= Phase::kPoisoned || broken(); }
  [[nodiscard]] bool stopped_cleanly() const { return phase_ == Phase::kStopped && !failed_ && !broken(); }
  // Why it is over; nothing while it is not.
  [[nodiscard]] const std::optional<base::Error>& end() const { return end_; }
  // Whether something new may begin.
  [[nodiscard]] base::Status may_serve() const;

  void start() { phase_ = Phase::kRunning; }
  void stop_serving() { phase_ = Phase::kStopping; }
  void fail(Phase phase, const base::Error& why);  // kPoisoned, or kStopped by something else than a stop
  void stopped();

 private:
  Phase phase_ = Phase::kOpened;
  std::optional<base::Error> end_;
  std::atomic<bool> broken_{false};
  std::atomic<bool> failed_{false};           // shown_ is set
  std::atomic<std::byte*> reserve_{nullptr};  // memory for the way to the end
  mutable base::Mutex mutex_;
  std::optional<base::Error> shown_ GUARDED_BY(mutex_);
};

}  // namespace node
