// Activity: the side of one connection in hql_activity, hql_cancel() and the slow log (ARCHITECTURE 14). It lasts from the
// beginning of a snapshot or of a served statement until both have ended. The thread of the connection uses it.
//
//   kIdle --> kReads --> kWaits --> kWrites --> kCommits --> kReads (with a new id) --> kIdle
//
// SQLite releases its snapshot between two calls of the busy handler. An activity that waits outlasts that.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/sqlite.h"
#include "vfs/activity/board.h"
#include "vfs/activity/cancelled_statement.h"
#include "vfs/activity/work_meter.h"

namespace vfs {

// A busy handler that pauses for longer counts as one that has given up.
inline constexpr base::Micros kRetryWithin = 250 * base::kMillisecond;

// kInterrupted, for the client of what hql_cancel() has ended.
base::Error cancelled_error(const std::string& database);

class Activity {
 public:
  enum class Of : std::uint8_t { kConnection, kExecutor };
  enum class EndedBy : std::uint8_t { kApplication, kStatement };

  Activity(std::shared_ptr<ActivityBoard> board, std::string database, Of of);
  ~Activity();
  Activity(const Activity&) = delete;
  Activity& operator=(const Activity&) = delete;

  [[nodiscard]] ActivityBoard& board() const { return *board_; }
  [[nodiscard]] ActivitySlot* slot() const { return slot_; }
  [[nodiscard]] WorkMeter& work() { return work_; }
  [[nodiscard]] const WorkMeter& work() const { return work_; }
  // These two: any thread.
  [[nodiscard]] bool is_cancelled() const { return slot_->is_cancelled(); }
  [[nodiscard]] std::uint64_t ticket() const { return slot_->ticket.load(); }

  // The last snapshot has ended with SQLITE_BUSY. Call finish() before the next one, unless that is a retry.
  [[nodiscard]] bool was_refused() const { return refused_at_ != 0; }
  void finish() noexcept;
  void begin_snapshot(sqlite3* db);
  void end_snapshot();
  void enter(Phase phase) {
    if (phase != phase_) change_phase(phase);
  }
  // `ticket`: Tip::ticket.
  void set_ticket(std::uint64_t ticket) { slot_->ticket.store(ticket != 0 ? ticket : id_, std::memory_order_relaxed); }
  void begin_write(std::uint64_t ticket);
  // SQLite takes its write lock, and releases it.
  void begin_work(EndedBy ended_by);
  void end_work();
  // False: it was cancelled. True: it no longer can be.
  [[nodiscard]] bool begin_commit();
  // SQLite gets the error of the cancel, so no retry follows.
  void note_cancel_reported();

  // The host runs this statement. May be null.
  void note_statement(sqlite3_stmt* statement);
  // Searches the statements of the handle for the one that runs.
  void find_statement();
  // The same, unless the connection begins so many snapshots that the search would slow it.
  void find_statement_if_seldom();
  // SQLite tells a VFS nothing about the later statements of a transaction, except by the pages that they read.
  void note_page_read() {
    if (--reads_until_search_ == 0) find_statement();
    work_.note_page();
  }

 private:
  friend class ActivityBoard;
  friend class ServedStatement;

  void begin();
  void change_phase(Phase phase);
  void publish();
  void account(base::Micros now);
  bool show_sql(const char* sql);  // false: it is shown already
  void end_sql(base::Micros now);
  void log_statement() const;
  void log_slow(base::Micros end);
  [[nodiscard]] bool logs_statements() const {
    return board_->settings_.log_statements.load(std::memory_order_relaxed) != 0;
  }
  [[nodiscard]] bool is_served() const { return (flags_ & ActivitySlot::kServed) != 0; }
  [[nodiscard]] std::uint64_t word_for(Phase phase) const {
    return (id_ & kActivityIdMask) << ActivitySlot::kIdShift | flags_ | static_cast<std::uint64_t>(phase);
  }

  const std::shared_ptr<ActivityBoard> board_;  // shared: see ActivityBoard
  ActivitySlot* slot_ = nullptr;
  std::uint64_t id_ = 0;
  std::uint64_t flags_;
  Phase phase_ = Phase::kIdle;
  bool has_snapshot_ = false;
  bool of_node_;  // the node's own connection: its statements are announced, and end by its sandbox
  std::atomic<sqlite3*> host_handle_{nullptr};  // null if of_node_
  std::uint32_t reads_until_search_ = 0;

  base::Micros began_ = 0;
  base::Micros phase_since_ = 0;
  base::Micros refused_at_ = 0;
  base::Micros searched_at_ = 0;
  std::uint32_t searches_ = 0;  // since then
  base::Micros lock_time_ = 0;
  base::Micros replication_time_ = 0;
  base::Micros sql_since_ = 0;
  base::Micros longest_time_ = 0;  // 0: longest_sql_ is of an earlier activity
  std::string longest_sql_;

  std::uint64_t reported_id_ = 0;  // of the last activity whose cancel SQLite has heard
  CancelledStatement unreported_;
  WorkMeter work_{*board_};

  const std::string database_;
  std::unique_ptr<ActivitySlot> own_slot_;  // if the board has no table, or that is full
  // These two change under the mutex of the board.
  Client client_;
  bool interrupted_ = false;
};

}  // namespace vfs
