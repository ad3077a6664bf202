// ActivityBoard: the activities (activity.h) that one process has on one node, and where their slow transactions go (ARCHITECTURE 14).
// Shared by the binding of the node and by its connections. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <ctime>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "vfs/activity/client.h"
#include "vfs/activity/slot.h"

namespace vfs {

class Activity;

// How an error begins to name the holder.
inline constexpr char kHeldBy[] = "; the write lock is held by ";

// A transaction, or a statement outside of one, that took slow_log_ms or longer.
struct SlowTransaction {
  std::string database;
  Client client;    // without a node: of this node; without a pid too: this process
  std::string sql;  // its longest statement, with values
  base::Micros lock = 0;
  base::Micros run = 0;
  base::Micros replication = 0;
  base::Micros age = 0;  // since its end
  [[nodiscard]] base::Micros total() const { return lock + run + replication; }
};

class ActivityBoard {
 public:
  // Called on SQL threads, also after the node has stopped. Each may be empty.
  struct Hooks {
    std::function<void(const SlowTransaction&)> slow;
    std::function<void(const std::string& database, std::string_view sql)> statement;  // log_statements
    std::function<void()> share;  // gives the table to the owner of the node, unless that one has it
  };

  // Without `table` only this process sees the activities.
  explicit ActivityBoard(Hooks hooks = {}, SlotTable::Mapped table = nullptr);

  ActivitySettings& settings() { return settings_; }
  [[nodiscard]] bool is_slow(base::Micros time) const {
    const std::uint32_t limit_ms = settings_.slow_log_ms.load(std::memory_order_relaxed);
    return limit_ms != 0 && time >= limit_ms * base::kMillisecond;
  }
  void note_slow(const SlowTransaction& slow) const;

  // The activities that are not idle.
  std::vector<SlotView> views();
  // As ActivitySlot::cancel().
  bool cancel(std::uint64_t id);
  // Calls sqlite3_interrupt() for what was cancelled. Without it a statement of the host runs until it reads a page.
  void interrupt_cancelled();
  // WorkMeter::sample() for all. Call it a few times a second.
  void sample_work();
  // Another process reads the slots.
  [[nodiscard]] bool is_shared() const { return table_ != nullptr; }

  // Who has the write lock, on any node, as the end of an error, from kHeldBy on. "": nobody has had it for long.
  std::string holder_of(const std::string& database);
  void set_holders(std::map<std::string, std::string> holders);

 private:
  friend class Activity;
  friend class ServedStatement;
  // Every read asks twice. The coarse clock is several times as fast, and is up to 10 ms behind Env::now().
  [[nodiscard]] base::Micros now() const {
    constexpr std::uint32_t kPreciseBelowMs = 100;
    const std::uint32_t limit_ms = settings_.slow_log_ms.load(std::memory_order_relaxed);
    timespec time{};
    ::clock_gettime(limit_ms != 0 && limit_ms < kPreciseBelowMs ? CLOCK_MONOTONIC : CLOCK_MONOTONIC_COARSE, &time);
    return time.tv_sec * base::kSecond + time.tv_nsec / 1000;
  }
  void add(Activity& activity);  // gives it a slot and its first id
  void remove(Activity& activity);
  void share(base::Micros now);

  const Hooks hooks_;
  const SlotTable::Mapped table_;
  ActivitySettings own_settings_{};
  ActivitySettings& settings_;
  const std::uint64_t seed_;
  std::atomic<base::Micros> share_at_;
  base::Mutex mutex_;
  std::uint64_t added_ GUARDED_BY(mutex_) = 0;
  std::set<Activity*> all_ GUARDED_BY(mutex_);
  std::vector<ActivitySlot*> free_ GUARDED_BY(mutex_);
  std::map<std::string, std::string> holders_ GUARDED_BY(mutex_);
};

}  // namespace vfs
