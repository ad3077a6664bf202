// WorkMeter: for how long the write transaction of one connection has worked. That time does not count for
// idle_transaction_timeout_ms (docs/internals/write-path.md, "Transactions that stay open").
//
// SQLite does not tell a VFS when a statement ends, and its hooks belong to the application. So the meter goes by the pages that the
// connection reads and writes, and by samples that another thread takes. The result is in the slot, where the node reads it.
// The thread of the connection uses the meter, except for sample().
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <memory>

#include "base/lane.h"
#include "base/sqlite.h"
#include "vfs/activity/board.h"

namespace vfs {

class WorkMeter {
 public:
  enum class Kind : std::uint8_t {
    kProgram,
    kInit,     // of `hiqlite run --init`: each changed row resets its idle time
    kOwner,    // of a client of the node with full access: its statements are work
    kOwnCode,  // a migration or an import: our code ends the transaction, so it is never idle
  };

  explicit WorkMeter(ActivityBoard& board) : board_(board) {}

  // Between transactions.
  void set_kind(Kind kind) { kind_ = kind; }
  [[nodiscard]] Kind kind() const { return kind_; }
  // The statements run in that process, under the mount. Its processor time counts as work.
  void watch_process(pid_t process);

  // SQLite has its write lock. `db` is null if the statements are the node's own.
  void begin(ActivitySlot& slot, sqlite3* db);
  // Idempotent. Not under the mutex of the board.
  void end();
  // The SQL in the slot has changed.
  void note_sql();
  // SQLite reads or writes a page.
  void note_page() {
    if (slot_.load(std::memory_order_relaxed) != nullptr) count_page();
  }
  // Any thread but that of the connection, under the mutex of the board.
  void sample();

 private:
  [[nodiscard]] bool counts_processor_time() const {
    return kind_ == Kind::kInit || clock_ != CLOCK_PROCESS_CPUTIME_ID;
  }
  void count_page();
  void add(ActivitySlot& slot, base::Micros from, base::Micros to);
  void reset_idle_time(ActivitySlot& slot, base::Micros now);
  void start_sampler();

  ActivityBoard& board_;
  std::atomic<Kind> kind_{Kind::kProgram};
  std::atomic<clockid_t> clock_{CLOCK_PROCESS_CPUTIME_ID};  // of the process that runs the statements
  std::atomic<ActivitySlot*> slot_{nullptr};                // null between transactions
  std::atomic<sqlite3*> db_{nullptr};
  std::atomic<base::Micros> began_{0};
  std::atomic<base::Micros> counted_until_{0};  // pages and samples must not count the same time twice

  base::Micros paged_at_ = 0;
  std::size_t sorter_ = 0;  // hash of the statement that ran then, if it may sort; otherwise 0
  bool needs_sampler_ = false;
  std::unique_ptr<base::ThreadLane> sampler_;

  // Of the last sample.
  base::Micros sampled_at_ = 0;
  base::Micros processor_time_ = 0;
  int changes_ = 0;
};

}  // namespace vfs
