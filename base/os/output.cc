// See base/os/output.h. The queues are never destroyed (R2).
#include "base/os/output.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <deque>
#include <memory>
#include <new>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/os/posix_env.h"
#include "base/os/signals_blocked.h"

namespace base {
namespace {

constexpr Micros kLineWaitMax = 50 * kMillisecond;  // well below the default election timeout
constexpr Micros kUnreadAfter = 2 * kSecond;        // of one write; an ending process then takes the reader for gone

// Also true if a write would fail at once. -1: no timeout.
bool await_writable(int fd, int timeout_ms) {
  pollfd wanted{fd, POLLOUT, 0};
  return ::poll(&wanted, 1, timeout_ms) > 0;
}

bool write_whole_line(int fd, std::string_view rest) {
  while (!rest.empty()) {
    const ssize_t put = ::write(fd, rest.data(), rest.size());
    if (put > 0) {
      rest.remove_prefix(static_cast<std::size_t>(put));
    } else if (put < 0 && errno == EAGAIN) {
      await_writable(fd, -1);  // the host has set O_NONBLOCK, as Node.js does
    } else if (put == 0 || errno != EINTR) {
      return false;
    }
  }
  return true;
}

class OutputQueue {
 public:
  void add(int fd, std::string text) {
    const MutexLock lock(mutex_);
    if (bytes_ >= kOutputQueueBytesMax) full_ = true;
    if (full_) {
      ++dropped_;
      return;
    }
    lines_.push_back({fd, std::move(text)});
    bytes_ += lines_.back().text.size();
    const std::uint64_t number = ++added_;
    if (!draining_) start_draining();
    // A writer that only waits for a processor says nothing about the reader.
    for (Micros until = posix_env().now() + kLineWaitMax; finished_ < number && !behind_;) {
      if (progress_.wait_until(mutex_, until)) continue;
      if (writing_since_) behind_ = true;
      until = posix_env().now() + kLineWaitMax;
    }
  }

  bool flush(Micros deadline) {
    const MutexLock lock(mutex_);
    while (draining_) {
      const Micros time = posix_env().now();
      const Micros until = std::min(deadline, writing_since_.value_or(time) + kUnreadAfter);
      if (time >= until) return false;
      progress_.wait_until(mutex_, until);
    }
    return true;
  }

  std::uint64_t dropped() {
    const MutexLock lock(mutex_);
    return dropped_;
  }

 private:
  struct Queued {
    int fd;
    std::string text;
  };
  enum class Writer : std::uint8_t { kOwnThread, kCaller };

  // A process that can start no thread must still be able to say so. Then the caller writes what there is room for.
  void start_draining() REQUIRES(mutex_) {
    draining_ = true;
    const AllSignalsBlocked blocked;
    pthread_t thread{};
    if (::pthread_create(&thread, nullptr, run, this) != 0) return drain(Writer::kCaller);
    ::pthread_detach(thread);
  }

  static void* run(void* argument) noexcept {
    ::pthread_setname_np(::pthread_self(), "hql-output");
    auto* const queue = static_cast<OutputQueue*>(argument);
    const MutexLock lock(queue->mutex_);
    queue->drain(Writer::kOwnThread);
    return nullptr;
  }

  void drain(Writer writer) REQUIRES(mutex_) {
    while (!lines_.empty()) {
      const Queued line = std::move(lines_.front());
      lines_.pop_front();
      const bool written = write_unlocked(line, writer);
      if (!written) ++dropped_;
      bytes_ -= line.text.size();
      if (lines_.empty()) full_ = false;
      if (written && !full_ && reported_ < dropped_) report_drops(line.fd, writer);
      ++finished_;
      progress_.notify_all();
    }
    draining_ = behind_ = false;
  }

  void report_drops(int fd, Writer writer) REQUIRES(mutex_) {
    const std::uint64_t total = dropped_;
    try {
      if (write_unlocked({fd, dropped_lines_warning(total - reported_)}, writer)) reported_ = total;
    } catch (const std::bad_alloc&) {
      // The next line tries again.
    }
  }

  bool write_unlocked(const Queued& line, Writer writer) REQUIRES(mutex_) {
    writing_since_ = posix_env().now();
    mutex_.unlock();
    const bool may_write = writer == Writer::kOwnThread || await_writable(line.fd, 0);
    const bool written = may_write && write_whole_line(line.fd, line.text);
    mutex_.lock();
    writing_since_.reset();
    return written;
  }

  Mutex mutex_;
  CondVar progress_;
  std::deque<Queued> lines_ GUARDED_BY(mutex_);
  std::size_t bytes_ GUARDED_BY(mutex_) = 0;
  std::uint64_t added_ GUARDED_BY(mutex_) = 0;
  std::uint64_t finished_ GUARDED_BY(mutex_) = 0;
  std::uint64_t dropped_ GUARDED_BY(mutex_) = 0;
  std::uint64_t reported_ GUARDED_BY(mutex_) = 0;  // dropped lines that a warning has counted
  std::optional<Micros> writing_since_ GUARDED_BY(mutex_);
  bool draining_ GUARDED_BY(mutex_) = false;
  bool behind_ GUARDED_BY(mutex_) = false;  // callers do not wait
  bool full_ GUARDED_BY(mutex_) = false;    // new lines are dropped
};

struct OutputQueues {
  const pid_t process = ::getpid();
  OutputQueue standard_output;
  OutputQueue others;
};

std::atomic<OutputQueues*> g_output_queues{nullptr};

// Null before the first line. A forked child never touches the queues of its parent: it has neither their threads nor a right to their lines.
OutputQueues* own_queues() {
  OutputQueues* const queues = g_output_queues.load();
  return queues != nullptr && queues->process == ::getpid() ? queues : nullptr;
}

// Runs after the exit handlers, which may log.
[[gnu::destructor]] void flush_at_exit() { flush_output(); }

}  // namespace

void write_output(int fd, std::string line) {
  OutputQueues* queues = g_output_queues.load();
  if (queues == nullptr || queues->process != ::getpid()) {
    auto fresh = std::make_unique<OutputQueues>();
    if (g_output_queues.compare_exchange_strong(queues, fresh.get())) queues = fresh.release();
  }
  (fd == STDOUT_FILENO ? queues->standard_output : queues->others).add(fd, std::move(line));
}

bool flush_output(Micros timeout) {
  OutputQueues* const queues = own_queues();
  if (queues == nullptr) return true;
  const Micros deadline = posix_env().now() + timeout;
  const bool flushed = queues->others.flush(deadline);
  return queues->standard_output.flush(deadline) && flushed;
}

std::uint64_t dropped_lines() {
  OutputQueues* const queues = own_queues();
  return queues == nullptr ? 0 : queues->others.dropped() + queues->standard_output.dropped();
}

void write_last_words(std::string_view text) noexcept {
  if (!await_writable(STDERR_FILENO, static_cast<int>(kUnreadAfter / kMillisecond))) return;
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

}  // namespace base
