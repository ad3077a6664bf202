// One turn of the loop, as net/loop_lane.h describes it, on the lane's own thread or on one that helps.
#include "net/loop_lane.h"

#include <poll.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "base/os/signals_blocked.h"

namespace net {
namespace {

constexpr std::size_t kNameSizeMax = 15;                        // pthread_setname_np(3)
constexpr std::size_t kSliceTasksMax = 256;                     // posted tasks between two polls of the sockets
constexpr base::Micros kSliceTimeMax = 2 * base::kMillisecond;  // the same limit as a time, for tasks that take long
constexpr int kHelpRoundsMax = 16;                              // rounds of tasks that one helper runs
constexpr base::Micros kWaitMax = base::kSecond * 3600;
constexpr std::uint64_t kResolverWaitMs = 1000;  // how long stop() waits for a name look-up that hangs
constexpr char kNoThread[] = "cannot start the thread of the event loop; allow the process more threads (ulimit -u)";

thread_local const void* t_current_loop = nullptr;

using base::now;

void silence(uv_poll_t* bell, int, int) {
  eventfd_t rings = 0;
  ::eventfd_read(*static_cast<const int*>(bell->data), &rings);
}

// A helping thread acts as the lane for a while. It has the lane's signal mask meanwhile.
class AsTheLane {
 public:
  explicit AsTheLane(const void* lane) : before_(std::exchange(t_current_loop, lane)) {}
  ~AsTheLane() { t_current_loop = before_; }
  AsTheLane(const AsTheLane&) = delete;
  AsTheLane& operator=(const AsTheLane&) = delete;

 private:
  const base::AllSignalsBlocked blocked_;
  const void* const before_;
};

// epoll_wait() counts in milliseconds, and a group commit waits for less than one. So ppoll() does the short waits.
void wait_for_event(int poll_fd, base::Micros time) {
  if (time < 2 * base::kMillisecond) {
    pollfd watched{poll_fd, POLLIN, 0};
    const timespec timeout{0, time * 1000};
    static_cast<void>(::ppoll(&watched, 1, &timeout, nullptr));
    return;
  }
  epoll_event event{};
  static_cast<void>(::epoll_wait(poll_fd, &event, 1, static_cast<int>(time / base::kMillisecond)));
}

// uv_loop_init() on a thread that ends at once. From libuv 1.45 on, a loop has an io_uring. When that closes, the kernel interrupts
// the thread that made it, and a blocking call of the host would fail with EINTR (R2).
base::Status init_loop(uv_loop_t* loop) {
  struct Call {
    uv_loop_t* loop;
    int rc;
  } call{loop, 0};
  const auto init = [](void* argument) noexcept -> void* {
    auto* const own = static_cast<Call*>(argument);
    own->rc = uv_loop_init(own->loop);
    return nullptr;
  };
  const base::AllSignalsBlocked blocked;
  pthread_t thread{};
  if (pthread_create(&thread, nullptr, init, &call) != 0) return base::make_error(base::Code::kInternal, kNoThread);
  CHECK(pthread_join(thread, nullptr) == 0);
  if (call.rc == 0) return {};
  return base::make_error(base::Code::kInternal, std::string("cannot make an event loop: ") + uv_strerror(call.rc));
}

}  // namespace

LoopLane::LoopLane(FailureHandler on_failure)
    : on_failure_(std::move(on_failure)), handles_(std::make_unique<Handles>()) {}

base::Result<std::unique_ptr<LoopLane>> LoopLane::start(const std::string& name, FailureHandler on_failure) {
  CHECK(!name.empty());
  CHECK(name.size() <= kNameSizeMax);
  std::unique_ptr<LoopLane> lane(new LoopLane(std::move(on_failure)));
  Handles& h = *lane->handles_;
  HQL_TRY(init_loop(&h.loop));
  h.loop.data = lane.get();
  h.bell_fd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (const int rc = h.bell_fd < 0 ? -errno : uv_poll_init(&h.loop, &h.bell, h.bell_fd); rc != 0) {
    if (h.bell_fd >= 0) ::close(h.bell_fd);
    CHECK(uv_loop_close(&h.loop) == 0);
    return base::make_error(base::Code::kInternal, std::string("cannot make an event loop: ") + uv_strerror(rc));
  }
  h.bell.data = &h.bell_fd;
  CHECK(uv_poll_start(&h.bell, UV_READABLE, silence) == 0);
  CHECK(uv_timer_init(&h.loop, &h.timer) == 0);

  int rc = 0;
  {
    const base::AllSignalsBlocked blocked;
    rc = pthread_create(&lane->thread_, nullptr, &LoopLane::thread_main, lane.get());
  }
  if (rc != 0) {
    lane->begin_close();
    lane->finish_loop();
    return base::make_error(base::Code::kInternal, kNoThread);
  }
  pthread_setname_np(lane->thread_, name.c_str());
  {
    const base::MutexLock lock(lane->join_mutex_);
    lane->joined_ = false;
  }
  return lane;
}

LoopLane::~LoopLane() { stop(); }

bool LoopLane::is_current() const { return t_current_loop == this; }

void LoopLane::post(base::Task task) { push(Posted{0, std::move(task)}); }

void LoopLane::post_at(base::Micros time, base::Task task) { push(Posted{time > 0 ? time : 1, std::move(task)}); }

void LoopLane::push(Posted posted) {
  if (enqueue(std::move(posted))) wake();
}

// Returns true when no thread will look at the queue. Then the caller
// must call wake(). The handle that wake() uses stays open until then.
bool LoopLane::enqueue(Posted posted) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return false;
  queue_.push_back(std::move(posted));
  if (std::exchange(attended_, true)) return false;
  waking_.fetch_add(1, std::memory_order_relaxed);
  return true;
}

void LoopLane::wake() {
  ::eventfd_write(handles_->bell_fd, 1);
  waking_.fetch_sub(1, std::memory_order_release);
}

void LoopLane::post_and_help(base::Task task) {
  const bool wanted = enqueue(Posted{0, std::move(task)});
  // The lane's own thread comes first, because only that thread reads the sockets and runs timed tasks.
  // Another loop does not help: its own sockets, such as those of health checks, would stall with this one.
  if (t_current_loop == nullptr && !thread_wants_turn_.load(std::memory_order_relaxed) && turn_.try_lock()) {
    if (wanted) waking_.fetch_sub(1, std::memory_order_release);
    help();
  } else if (wanted) {
    wake();
  }
}

// One turn on a thread that is not the lane's own.
void LoopLane::help() {
  if (closed_) {  // the loop was closed since the task was queued; the task has run
    turn_.unlock();
    return;
  }
  bool hand_over = false;
  {
    const AsTheLane lane(this);
    bool more = true;
    for (int round = 0; more && round < kHelpRoundsMax; ++round) {
      take_and_run();
      run_end_of_turn();
      const base::MutexLock lock(mutex_);
      more = !queue_.empty() || !batch_.empty();
    }
    const bool earlier = !timed_.empty() && timed_.top().time < waits_until_;
    const base::MutexLock lock(mutex_);
    // The lane's thread may have been woken for tasks that the helper has
    // taken. So tell it again about everything that is left, including stop().
    hand_over = more || earlier || stopping_ || !queue_.empty() || !end_of_turn_.empty() || loop_wants_turn();
    attended_ = hand_over;
    if (hand_over) waking_.fetch_add(1, std::memory_order_relaxed);
  }
  turn_.unlock();
  if (hand_over) wake();
}

void* LoopLane::thread_main(void* self) noexcept {
  auto& lane = *static_cast<LoopLane*>(self);
  t_current_loop = &lane;
  lane.run();
  lane.batch_.clear();
  lane.end_of_turn_.clear();
  lane.timed_ = {};
  t_current_loop = nullptr;
  return nullptr;
}

void LoopLane::run() {
  const int poll_fd = uv_backend_fd(&handles_->loop);
  while (true) {
    base::Micros wait = 0;
    {
      thread_wants_turn_.store(true, std::memory_order_relaxed);
      const base::MutexLock lock(turn_);
      thread_wants_turn_.store(false, std::memory_order_relaxed);
      {
        const base::MutexLock queue_lock(mutex_);
        attended_ = true;
      }
      turn();
      bool stop_now = false;
      {
        const base::MutexLock queue_lock(mutex_);
        stop_now = stopping_ && queue_.empty() && batch_.empty();
      }
      if (stop_now) {
        closed_ = true;
        begin_close();
        finish_loop();
        return;
      }
      wait = wait_time();
    }
    if (wait == 0) continue;
    // Wait for an event but do not take it: epoll is level-triggered, so
    // uv_run() will see it again. The next turn finds out what there is to do.
    wait_for_event(poll_fd, wait);
  }
}

// Closes the remaining handles, and the loop.
void LoopLane::finish_loop() {
  Handles& h = *handles_;
  uv_run(&h.loop, UV_RUN_DEFAULT);
  // Everything else is closed now. Or a name look-up hangs, and the timer has ended the run.
  uv_close(reinterpret_cast<uv_handle_t*>(&h.timer), nullptr);
  uv_run(&h.loop, UV_RUN_NOWAIT);
  if (uv_loop_close(&h.loop) != 0) static_cast<void>(handles_.release());  // see Handles
}

void LoopLane::turn() {
  poll_began_ = now();
  uv_run(&handles_->loop, UV_RUN_NOWAIT);
  take_and_run();
  run_timed();
  run_end_of_turn();
}

void LoopLane::take_and_run() {
  guard([this] { take_posted(); });
  run_posted();
}

// Moves posted tasks to where they wait: in order in the batch, or in the heap of timed tasks.
void LoopLane::take_posted() {
  std::vector<Posted> taken;
  {
    const base::MutexLock lock(mutex_);
    taken.swap(queue_);
  }
  for (Posted& posted : taken) {
    if (posted.time == 0) {
      batch_.push_back(std::move(posted.task));
    } else {
      timed_.push(Timed{posted.time, next_sequence_++, std::move(posted.task)});
    }
  }
}

void LoopLane::run_posted() {
  const base::Micros end = now() + kSliceTimeMax;
  for (std::size_t i = 0; i < kSliceTasksMax && !batch_.empty(); ++i) {
    guard([this] {
      const base::Task task = std::move(batch_.front());
      batch_.pop_front();
      task();
    });
    if (now() >= end) break;
  }
}

void LoopLane::run_timed() {
  while (!timed_.empty() && timed_.top().time <= poll_began_) {
    guard([this] {
      const base::Task task = std::move(timed_.top().task);
      timed_.pop();
      task();
    });
  }
}

void LoopLane::run_end_of_turn() {
  // A task that adds another one here adds it for the next turn.
  for (const base::Task& task : std::exchange(end_of_turn_, {})) guard([&task] { task(); });
}

// Whether uv_run() has something to do that no event announces. Up to libuv 1.44, uv_backend_timeout() does not see
// watchers that are still to be registered; uv_run() does that when it begins to poll.
bool LoopLane::loop_wants_turn() const {
  const uv_loop_t& loop = handles_->loop;
#if UV_VERSION_HEX < 0x012D00
  if (loop.watcher_queue[0] != static_cast<const void*>(&loop.watcher_queue)) return true;
#endif
  return uv_backend_timeout(&loop) == 0;
}

// How long the lane's thread may wait: 0, or until the next timed task, or until an event.
base::Micros LoopLane::wait_time() {
  waits_until_ = 0;
  if (!batch_.empty() || !end_of_turn_.empty() || loop_wants_turn()) return 0;
  const base::Micros time = now();
  const base::Micros until = timed_.empty() ? time + kWaitMax : std::min(timed_.top().time, time + kWaitMax);
  if (until <= time) return 0;
  const base::MutexLock lock(mutex_);
  if (!queue_.empty() || stopping_) return 0;
  attended_ = false;
  waits_until_ = until;
  return until - time;
}

// Leaves only the timer on the loop, unreferenced. It ends the run when a name look-up hangs.
void LoopLane::begin_close() {
  while (waking_.load(std::memory_order_acquire) != 0) sched_yield();  // another thread is ringing the bell
  Handles& h = *handles_;
  uv_close(reinterpret_cast<uv_handle_t*>(&h.bell), nullptr);
  ::close(h.bell_fd);
  uv_timer_start(
      &h.timer, [](uv_timer_t* handle) { uv_stop(handle->loop); }, kResolverWaitMs, 0);
  uv_unref(reinterpret_cast<uv_handle_t*>(&h.timer));
}

void LoopLane::stop() {
  CHECK(!is_current());
  bool first = false;
  {
    const base::MutexLock lock(mutex_);
    first = !stopping_;
    stopping_ = true;
    if (first) waking_.fetch_add(1, std::memory_order_relaxed);
  }
  const base::MutexLock lock(join_mutex_);
  if (first) {
    if (!joined_) ::eventfd_write(handles_->bell_fd, 1);
    waking_.fetch_sub(1, std::memory_order_release);
  }
  if (joined_) return;
  CHECK(pthread_join(thread_, nullptr) == 0);
  joined_ = true;
}

}  // namespace net
