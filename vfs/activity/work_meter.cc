// See work_meter.h.
#include "vfs/activity/work_meter.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/ascii.h"
#include "base/text/sql_token.h"
#include "vfs/boundary.h"
#include "vfs/shim/running_statement.h"

namespace vfs {
namespace {

constexpr base::Micros kSampleEvery = 250 * base::kMillisecond;
// A shorter transaction is not worth a thread.
constexpr base::Micros kSamplerAfter = base::kSecond;
// A sample says nothing about the time in which the process was stopped.
constexpr base::Micros kSampleCoversMax = 2 * base::kSecond;
// Pages that follow each other so closely belong to one piece of work. Two ticks of the coarse clock, or a seek of a disk.
constexpr base::Micros kPageGapMax = 25 * base::kMillisecond;
// A process computes if it uses this part of a processor.
constexpr int kProcessorShare = 10;

base::Micros read_clock(clockid_t clock) {
  timespec time{};
  ::clock_gettime(clock, &time);
  return time.tv_sec * base::kSecond + time.tv_nsec / 1000;
}

base::Micros coarse_now() { return read_clock(CLOCK_MONOTONIC_COARSE); }

// These statements touch no page while they sort. A program does not repeat them, so the same text means the same run.
std::size_t hash_of_sorter(sqlite3* db) {
  if (db == nullptr) return 0;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr; at = sqlite3_next_stmt(db, at)) {
    const char* const sql = sqlite3_stmt_busy(at) != 0 ? sqlite3_sql(at) : nullptr;
    if (sql != nullptr && (begins_with(skip_space(sql), "CREATE") || begins_with(skip_space(sql), "REINDEX")))
      return std::hash<std::string_view>()(sql);
  }
  return 0;
}

// Its function may be slow, and its table may be in the page cache.
bool creates_index_on_expression(std::string_view sql) {
  sql = base::without_leading_space(sql);
  return (base::starts_with_ignoring_case(sql, "CREATE INDEX") ||
          base::starts_with_ignoring_case(sql, "CREATE UNIQUE")) &&
         sql.find('(') != sql.rfind('(');
}

// Nothing: a thread is inside SQLite with `db`. A handle without a mutex does not show that.
std::optional<int> changes_if_unused(sqlite3* db) {
  sqlite3_mutex* const mutex = sqlite3_db_mutex(db);
  if (mutex == nullptr) return sqlite3_total_changes(db);
  // A fork waits for this one (vfs/process/fork.h). So no child inherits the mutex of the handle from this thread.
  sqlite3_mutex* const no_fork = sqlite3_mutex_alloc(SQLITE_MUTEX_STATIC_PRNG);
  std::optional<int> changes;
  sqlite3_mutex_enter(no_fork);
  if (sqlite3_mutex_try(mutex) == SQLITE_OK) {
    changes = sqlite3_total_changes(db);
    sqlite3_mutex_leave(mutex);
  }
  sqlite3_mutex_leave(no_fork);
  return changes;
}

void keep_sampling(base::Lane& lane, ActivityBoard& board) {
  lane.post_at(base::now() + kSampleEvery, [&lane, &board] {
    board.sample_work();
    keep_sampling(lane, board);
  });
}

void warn_of_no_sampler(const std::string&) noexcept {
  static_cast<void>(boundary(0, [] {
    base::log_warn(
        "no memory or thread to watch a long write transaction; it may count as idle (idle_transaction_timeout_ms)");
    return 0;
  }));
}

}  // namespace

void WorkMeter::watch_process(pid_t process) {
  if (clockid_t clock = 0; process > 0 && ::clock_getcpuclockid(process, &clock) == 0) clock_ = clock;
}

void WorkMeter::begin(ActivitySlot& slot, sqlite3* db) {
  paged_at_ = coarse_now();
  sorter_ = 0;
  began_.store(paged_at_, std::memory_order_relaxed);
  counted_until_.store(paged_at_, std::memory_order_relaxed);
  db_.store(db, std::memory_order_relaxed);
  const auto thread = static_cast<std::uint64_t>(::syscall(SYS_gettid));
  slot.worked().store(thread << ActivitySlot::kThreadShift, std::memory_order_relaxed);
  slot_.store(&slot, std::memory_order_release);
  needs_sampler_ = board_.is_shared();  // the node samples its own process
  kind_ == Kind::kProgram && !counts_processor_time() ? note_sql() : start_sampler();
}

void WorkMeter::end() {
  slot_.store(nullptr, std::memory_order_relaxed);
  needs_sampler_ = false;
  sampler_.reset();
}

void WorkMeter::note_sql() {
  if (needs_sampler_ && creates_index_on_expression(slot_.load()->own_sql())) start_sampler();
}

void WorkMeter::start_sampler() {
  if (!std::exchange(needs_sampler_, false)) return;
  const bool started = boundary(false, [this] {
    sampler_ = base::ThreadLane::start("hql-work", warn_of_no_sampler);
    keep_sampling(*sampler_, board_);
    return true;
  });
  if (!started) warn_of_no_sampler({});
}

void WorkMeter::add(ActivitySlot& slot, base::Micros from, base::Micros to) {
  from = std::max(from, counted_until_.exchange(to));
  if (to > from) slot.worked().fetch_add(static_cast<std::uint64_t>(to - from));
}

void WorkMeter::reset_idle_time(ActivitySlot& slot, base::Micros now) {
  counted_until_.store(now);
  const std::uint64_t thread = slot.worked() & ~ActivitySlot::kWorkedMask;
  slot.worked().store(thread | static_cast<std::uint64_t>(std::max<base::Micros>(0, now - began_)));
}

void WorkMeter::count_page() {
  const base::Micros now = coarse_now();
  const base::Micros before = std::exchange(paged_at_, now);
  if (now == before) return;
  const std::size_t sorter_before = std::exchange(sorter_, hash_of_sorter(db_));
  if (now - before <= kPageGapMax || (sorter_ != 0 && sorter_ == sorter_before)) add(*slot_, before, now);
  if (now - began_ >= kSamplerAfter) start_sampler();
}

void WorkMeter::sample() {
  ActivitySlot* const slot = slot_.load();
  const base::Micros now = coarse_now();
  if (slot == nullptr || now - began_ < kSampleEvery / 2) return;
  if (slot->ends_by_itself()) return reset_idle_time(*slot, now);
  const base::Micros from = std::max(std::exchange(sampled_at_, now), now - kSampleCoversMax);
  if (kind_ == Kind::kOwner && (slot->state & ActivitySlot::kServed) != 0) return add(*slot, from, now);
  sqlite3* const db = db_.load();
  if (db == nullptr) return;
  const std::optional<int> changes = changes_if_unused(db);
  if (!changes) add(*slot, from, now);
  if (!counts_processor_time()) return;
  const base::Micros used_before = std::exchange(processor_time_, read_clock(clock_));
  if ((processor_time_ - used_before) * kProcessorShare >= now - from) add(*slot, from, now);
  if (changes && std::exchange(changes_, *changes) != *changes) reset_idle_time(*slot, now);
}

}  // namespace vfs
