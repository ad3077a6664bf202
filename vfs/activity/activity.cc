// See activity.h.
#include "vfs/activity/activity.h"

#include <algorithm>
#include <climits>
#include <cstring>
#include <utility>

#include "base/error_facts.h"
#include "vfs/boundary.h"

namespace vfs {
namespace {

constexpr auto kRelaxed = std::memory_order_relaxed;
constexpr std::uint32_t kReadsPerSearch = 256;
constexpr int kSearchedMax = 1024;  // statements; a driver may keep many more
constexpr std::uint32_t kSearchesPerPeriod = 8;
constexpr base::Micros kSearchPeriod = 10 * base::kMillisecond;

// A writer counts before a cursor that stands on its row. Among readers the oldest counts: a virtual table runs newer ones.
sqlite3_stmt* running_statement_of(sqlite3* db, int searched_max) {
  if (db == nullptr) return nullptr;
  sqlite3_stmt* found = nullptr;
  for (sqlite3_stmt* at = sqlite3_next_stmt(db, nullptr); at != nullptr && searched_max-- > 0;
       at = sqlite3_next_stmt(db, at)) {
    if (sqlite3_stmt_busy(at) == 0) continue;
    found = at;
    if (sqlite3_stmt_readonly(at) == 0) break;
  }
  return found;
}

}  // namespace

base::Error cancelled_error(const std::string& database) {
  constexpr char kWhy[] = ": the statement or its transaction was cancelled by hql_cancel(); it is not applied";
  return base::with_facts({base::Code::kInterrupted, "database " + database + kWhy},
                          {.cancelled = true, .states_outcome = true});
}

Activity::Activity(std::shared_ptr<ActivityBoard> board, std::string database, Of of)
    : board_(std::move(board)),
      flags_(of == Of::kExecutor ? ActivitySlot::kOfExecutor : 0),
      of_node_(of == Of::kExecutor),
      database_(std::move(database)) {
  board_->add(*this);
  slot_->database[database_.copy(slot_->database, ActivitySlot::kDatabaseMax - 1)] = '\0';
}

Activity::~Activity() {
  work_.end();
  host_handle_ = nullptr;
  finish();
  board_->remove(*this);
}

void Activity::begin() {
  began_ = phase_since_ = sql_since_ = board_->now();
  if (began_ >= board_->share_at_.load(kRelaxed)) board_->share(began_);
  lock_time_ = replication_time_ = longest_time_ = 0;
  reads_until_search_ = kReadsPerSearch;
  ++id_;
  phase_ = Phase::kReads;
  slot_->since.store(began_, kRelaxed);
  slot_->sql_size.store(0, kRelaxed);
  slot_->ticket.store(0, kRelaxed);
  slot_->request.store(0, kRelaxed);
  slot_->state.store(word_for(phase_), std::memory_order_release);
}

void Activity::finish() noexcept {
  if (phase_ == Phase::kIdle) return;
  if ((slot_->state.exchange(0) & ActivitySlot::kCancelled) != 0) {
    if (reported_id_ != id_ && !was_refused())
      unreported_.remember(running_statement_of(host_handle_.load(kRelaxed), INT_MAX));
    const base::MutexLock lock(board_->mutex_);
    interrupted_ = false;
  }
  const base::Micros end = was_refused() ? refused_at_ : board_->now();
  // The executor logs each request of its batch.
  if (board_->is_slow(end - began_) && (flags_ & ActivitySlot::kOfExecutor) == 0) log_slow(end);
  slot_->refused_at.store(refused_at_ = 0, kRelaxed);
  phase_ = Phase::kIdle;
}

// The transaction has its outcome. So a lack of memory only costs the entry.
void Activity::log_slow(base::Micros end) {
  static_cast<void>(boundary(0, [&] {
    if (slot_->own_sql().empty() && !was_refused()) find_statement();
    account(end);
    end_sql(end);
    board_->note_slow({.database = database_,
                       .client = client_,
                       .sql = longest_time_ > 0 ? longest_sql_ : std::string(slot_->own_sql()),
                       .lock = lock_time_,
                       .run = std::max<base::Micros>(0, end - began_ - lock_time_ - replication_time_),
                       .replication = replication_time_,
                       .age = board_->now() - end});
    return 0;
  }));
}

void Activity::begin_snapshot(sqlite3* db) {
  if (was_refused()) {
    if (board_->now() - refused_at_ > kRetryWithin && !is_cancelled()) finish();
    slot_->refused_at.store(refused_at_ = 0, kRelaxed);
  }
  has_snapshot_ = true;
  if (!of_node_) host_handle_.store(db, kRelaxed);
  if (phase_ == Phase::kIdle) begin();
  if (unreported_.is_restarted(db)) slot_->state.fetch_or(ActivitySlot::kCancelled);
}

void Activity::end_snapshot() {
  if (!std::exchange(has_snapshot_, false) || is_served()) return;
  if (phase_ != Phase::kWaits && phase_ != Phase::kFreshens) return finish();
  slot_->refused_at.store(refused_at_ = board_->now(), kRelaxed);
}

void Activity::account(base::Micros now) {
  const base::Micros spent = now - std::exchange(phase_since_, now);
  if (phase_ == Phase::kWaits) lock_time_ += spent;
  if (phase_ == Phase::kCommits || phase_ == Phase::kFreshens) replication_time_ += spent;
}

void Activity::publish() {
  std::uint64_t word = slot_->state.load(kRelaxed);
  while (!slot_->state.compare_exchange_weak(word, word_for(phase_) | (word & ActivitySlot::kCancelled))) {
  }
}

void Activity::change_phase(Phase phase) {
  if (phase_ == Phase::kIdle) return;
  account(board_->now());
  if (phase_ == Phase::kCommits) ++id_;  // a cursor may go on, but the transaction can no longer be cancelled
  phase_ = phase;
  publish();
}

void Activity::begin_write(std::uint64_t ticket) {
  set_ticket(ticket);
  // BEGIN says little, so the first page after page 1 looks for a better statement.
  const std::string_view sql = slot_->own_sql();
  if (sql.size() >= 5 && sqlite3_strnicmp(sql.data(), "BEGIN", 5) == 0) reads_until_search_ = 1;
  enter(Phase::kWrites);
}

// The statements of the node's other clients get no time for their work: one could keep the lock with one after the other.
void Activity::begin_work(EndedBy ended_by) {
  const bool is_own = work_.kind() == WorkMeter::Kind::kOwnCode;
  if (phase_ == Phase::kIdle || (of_node_ && !is_own && work_.kind() != WorkMeter::Kind::kOwner)) return;
  work_.begin(*slot_, host_handle_.load(kRelaxed));
  if (!is_own && ended_by == EndedBy::kApplication) return;
  flags_ |= ActivitySlot::kEndsByItself;
  publish();
}

void Activity::end_work() {
  work_.end();
  if ((flags_ & ActivitySlot::kEndsByItself) == 0) return;
  flags_ &= ~ActivitySlot::kEndsByItself;
  if (phase_ != Phase::kIdle) publish();
}

bool Activity::begin_commit() {
  if (phase_ == Phase::kIdle) return true;
  std::uint64_t word = word_for(phase_);
  if (!slot_->state.compare_exchange_strong(word, word_for(Phase::kCommits))) return false;
  account(board_->now());
  phase_ = Phase::kCommits;
  return true;
}

void Activity::note_cancel_reported() {
  enter(Phase::kReads);
  reported_id_ = id_;
}

void Activity::end_sql(base::Micros now) {
  const base::Micros took = now - std::exchange(sql_since_, now);
  if (took <= longest_time_) return;
  longest_sql_ = slot_->own_sql();
  longest_time_ = took;
}

bool Activity::show_sql(const char* sql) {
  const std::string_view text(sql, ::strnlen(sql, ActivitySlot::kSqlMax));
  if (!slot_->own_sql().empty()) {
    if (slot_->own_sql() == text) return false;
    end_sql(board_->now());
  }
  slot_->set_sql(text);
  work_.note_sql();
  return true;
}

void Activity::log_statement() const {
  // That is how SQLite itself reads the schema.
  if (board_->hooks_.statement && !slot_->own_sql().starts_with("SELECT*FROM\""))
    board_->hooks_.statement(database_, slot_->own_sql());
}

void Activity::note_statement(sqlite3_stmt* statement) {
  const char* const sql = of_node_ ? nullptr : sqlite3_sql(statement);
  if (sql != nullptr && show_sql(sql) && logs_statements()) log_statement();
}

void Activity::find_statement() {
  reads_until_search_ = kReadsPerSearch;
  note_statement(running_statement_of(host_handle_.load(kRelaxed), kSearchedMax));
}

void Activity::find_statement_if_seldom() {
  if (began_ - searched_at_ >= kSearchPeriod) {
    searched_at_ = began_;
    searches_ = 0;
  }
  if (++searches_ <= kSearchesPerPeriod || logs_statements()) find_statement();
}

}  // namespace vfs
