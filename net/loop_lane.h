// LoopLane: a base::Lane whose thread runs a libuv loop. Sockets, timers and all tasks of the lane share that thread.
// Callers: node/ (one per node), and net/ for its sockets.
// post() and post_at() from any thread, loop() only on the lane.
//
// One turn:
// 1. Poll the sockets without waiting, and read.
// 2. Run a slice of the posted tasks.
// 3. Run the timed tasks that were due *before* that poll began.
// 4. Run the tasks for the end of the turn (sockets write what was queued).
//
// Then, outside the turn, the thread waits for an event, a post or the time of the next task.
//
// A process that was stopped for a while reads its sockets before its election timers fire
// (ARCHITECTURE 6.1). Step 3 guarantees that: whether a task is due never depends on a clock that was
// read after the poll. So it does not matter what stopped the process (a slow task, SIGSTOP, a page
// that was swapped out), or where. The price: one more poll, which does not wait, for each timed task.
//
// Which thread: a turn belongs to the thread that holds `turn_`. Usually that is the lane's own thread,
// which releases it while it waits. post_and_help() can then take it for its caller. So a commit that
// needs no other node runs on the committing thread from its proposal to its outcome. Switching to another
// thread costs 20 to 30 us on a small machine, and is needed only where something really has to wait.
#pragma once

#include <pthread.h>
#include <uv.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <exception>
#include <memory>
#include <queue>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "base/result.h"

namespace net {

class LoopLane final : public base::Lane {
 public:
  using FailureHandler = base::ThreadLane::FailureHandler;

  // `name` is the thread's name, at most 15 characters. Every signal is blocked in the thread.
  // `on_failure` is called on the lane when a task or a callback throws a standard
  // exception (out of memory). The lane then continues. It must not throw.
  // Without it, such an exception ends the process. Errors: kInternal (no descriptors, no thread).
  static base::Result<std::unique_ptr<LoopLane>> start(const std::string& name, FailureHandler on_failure = {});
  ~LoopLane() override;
  LoopLane(const LoopLane&) = delete;
  LoopLane& operator=(const LoopLane&) = delete;

  void post(base::Task task) override;
  void post_at(base::Micros time, base::Task task) override;
  // Meanwhile every signal is blocked, as in the lane's thread
  // (R2). Only the lane's thread handles timed tasks and sockets.
  void post_and_help(base::Task task) override;
  [[nodiscard]] bool is_current() const override;

  // Runs the tasks posted so far, closes the lane's own handles, joins the
  // thread. Timed tasks that have not run, and later posts, are dropped.
  // All other handles on the loop must be closed before. Must not be
  // called from the lane itself. Idempotent; the destructor calls it.
  void stop();

  // For the handles of net/, on the lane only.
  [[nodiscard]] uv_loop_t* loop() { return &handles_->loop; }
  // Runs `task` once, at the end of this turn. On the lane only.
  void at_end_of_turn(base::Task task) { end_of_turn_.push_back(std::move(task)); }

  // Runs `callback` inside a C callback: no exception leaves it.
  template <class Callback>
  void guard(Callback&& callback) noexcept {
    if (!on_failure_) {
      callback();
      return;
    }
    try {
      callback();
    } catch (const std::exception& exception) {
      on_failure_(exception.what());
    }
  }

 private:
  // The loop and the lane's handles on it. They are separate from the lane because libuv's threads look names up, and
  // that cannot be cancelled. If a look-up hangs at stop(), these are left behind for it.
  struct Handles {
    uv_loop_t loop{};
    // Wakes the lane's thread. No uv_async_t: up to libuv 1.44 the woken thread spins until the one that woke it has run on, which takes long
    // when all processors are busy.
    int bell_fd = -1;  // an eventfd
    uv_poll_t bell{};
    uv_timer_t timer{};  // limits how long stop() waits for a look-up
  };
  struct Posted {
    base::Micros time;  // 0: now
    base::Task task;
  };
  struct Timed {
    base::Micros time;
    std::uint64_t sequence;                     // equal times run in the order they were posted
    mutable base::Task task;                    // moved out right before pop()
    bool operator<(const Timed& other) const {  // std::priority_queue has the greatest on top
      return time != other.time ? time > other.time : sequence > other.sequence;
    }
  };

  explicit LoopLane(FailureHandler on_failure);
  static void* thread_main(void* self) noexcept;
  void push(Posted posted);
  [[nodiscard]] bool enqueue(Posted posted);
  void run();
  void turn();
  void take_and_run();
  void take_posted();
  void run_posted();
  void run_timed();
  void run_end_of_turn();
  [[nodiscard]] bool loop_wants_turn() const;
  [[nodiscard]] base::Micros wait_time();
  void help() RELEASE(turn_);
  void wake();
  void begin_close();
  void finish_loop();

  const FailureHandler on_failure_;
  std::unique_ptr<Handles> handles_;

  base::Mutex mutex_;
  std::vector<Posted> queue_ GUARDED_BY(mutex_);
  bool stopping_ GUARDED_BY(mutex_) = false;
  // True: some thread looks at the queue before the lane's thread waits, so a post need not wake that thread.
  bool attended_ GUARDED_BY(mutex_) = true;
  std::atomic<int> waking_{0};  // threads that have decided to wake the lane and have not yet rung the bell

  // Held during a turn. Never taken while mutex_ is held. Everything below belongs to its holder.
  base::Mutex turn_;
  std::atomic<bool> thread_wants_turn_{false};
  std::deque<base::Task> batch_;
  std::vector<base::Task> end_of_turn_;
  std::priority_queue<Timed> timed_;
  std::uint64_t next_sequence_ = 0;
  base::Micros poll_began_ = 0;
  bool closed_ = false;
  base::Micros waits_until_ = 0;  // until when the lane's thread waits in its poll; 0: it is not waiting

  base::Mutex join_mutex_;
  bool joined_ GUARDED_BY(join_mutex_) = true;
  pthread_t thread_{};
};

}  // namespace net
