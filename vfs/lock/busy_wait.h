// BusyWait: the attempts of one statement between the calls of SQLite's busy handler (docs/internals/sqlite.md, "Locks").
//
// SQLite's busy timeout sleeps through xSleep, and counts each sleep as it asked for it. A thread that slept there would miss the
// moment when the write lock becomes free. So xSleep returns at once, and the next attempt spends that time in the queue of the
// lock. An attempt that has waited for longer covers the sleeps after it. So the timeout lasts as long as it says.
// That attempt also calls the busy handler itself, each time a sleep is over. So its request can stay in the queue.
// The thread of its connection uses it.
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"

namespace vfs {

// How long an attempt waits for an open write transaction before SQLite hears of it. The application may have no busy handler.
inline constexpr base::Micros kPatience = 10 * base::kMillisecond;

class BusyWait {
 public:
  // Whether the busy handler that we install goes on after a refusal. A busy timeout always does.
  enum class Outlook : std::uint8_t { kMayPass, kHopeless };

  // Before each attempt. It continues the last attempt if only a sleep of the busy handler came in between.
  void begin_attempt();
  [[nodiscard]] bool continues() const { return continues_; }
  // The sleeps that no attempt has covered yet end at this time. 0: there are none.
  [[nodiscard]] base::Micros due() const { return due_; }
  // Not SQLITE_OK: the last refusal came after due(), so this attempt gets the same code without a request.
  [[nodiscard]] int covered_code() const;
  // Whether a busy timeout or our handler has sent the statement back, after it has found another writer.
  [[nodiscard]] bool can_extend() const;
  // If so: calls the busy handler until due() is in the future, and returns that. Nothing: the handler has given up, and SQLite will not
  // call it again for this statement. `invoker` is the argument of SQLITE_FCNTL_BUSYHANDLER.
  std::optional<base::Micros> extend(const void* invoker);
  // The request that began at `asked_at` has failed with this BUSY code. Sleeps until due(), and returns the code.
  int refuse(int code, base::Micros asked_at, Outlook outlook);
  // The attempt has failed only because its snapshot was old. The next one makes a request in any case.
  void forget_refusal();
  // SQLite is about to get a BUSY code, so its busy handler may sleep next.
  void expect_sleep() const;

 private:
  bool continues_ = false;
  base::Micros due_ = 0;
  base::Micros refused_at_ = 0;
  int code_ = 0;
  Outlook outlook_ = Outlook::kMayPass;
};

// For xSleep. True: the next attempt of this thread waits for that time instead.
bool defer_sleep(base::Micros time);
// The busy handler of our connections, until the application sets one. `context` is the sqlite3*.
int busy_handler(void* context, int count) noexcept;
void pause_for(base::Micros time);

}  // namespace vfs
