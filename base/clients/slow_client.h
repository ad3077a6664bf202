// A thread that works for a client may have to wait until the client reads its answer. The thread's pool hears of that, and
// can start another thread. Each object belongs to one thread.
#pragma once

#include <functional>
#include <utility>

namespace base {

class SlowClientWatch {
 public:
  // `on_slow` is called at most once, on this thread.
  explicit SlowClientWatch(std::function<void()> on_slow) : on_slow_(std::move(on_slow)) { t_current = this; }
  ~SlowClientWatch() { t_current = nullptr; }
  SlowClientWatch(const SlowClientWatch&) = delete;
  SlowClientWatch& operator=(const SlowClientWatch&) = delete;

  // This thread is about to wait for its client.
  static void report() {
    if (SlowClientWatch* const watch = std::exchange(t_current, nullptr)) watch->on_slow_();
  }

 private:
  static inline thread_local SlowClientWatch* t_current = nullptr;
  const std::function<void()> on_slow_;
};

}  // namespace base
