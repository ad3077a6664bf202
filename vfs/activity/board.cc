// See board.h.
#include "vfs/activity/board.h"

#include <utility>

#include "base/os/posix_env.h"
#include "base/sqlite.h"
#include "vfs/activity/activity.h"

namespace vfs {

ActivityBoard::ActivityBoard(Hooks hooks, SlotTable::Mapped table)
    : hooks_(std::move(hooks)),
      table_(std::move(table)),
      settings_(table_ ? table_->settings : own_settings_),
      seed_(base::posix_env().random()),
      share_at_(hooks_.share ? 0 : INT64_MAX) {}

void ActivityBoard::add(Activity& activity) {
  const base::MutexLock lock(mutex_);
  if (!free_.empty()) {
    activity.slot_ = free_.back();
    free_.pop_back();
  } else if (table_ && table_->used < SlotTable::kSlotsMax) {
    free_.reserve(table_->used + 1);  // remove() must not fail
    activity.slot_ = &table_->slots[table_->used++];
  } else {
    activity.own_slot_ = std::make_unique<ActivitySlot>();
    activity.slot_ = activity.own_slot_.get();
  }
  activity.id_ = activity_id(seed_, ++added_);
  all_.insert(&activity);
}

void ActivityBoard::remove(Activity& activity) {
  const base::MutexLock lock(mutex_);
  all_.erase(&activity);
  if (!activity.own_slot_) free_.push_back(activity.slot_);
}

// The node may have another owner by now.
void ActivityBoard::share(base::Micros now) {
  if (share_at_.exchange(now + base::kSecond) <= now) hooks_.share();
}

void ActivityBoard::note_slow(const SlowTransaction& slow) const {
  if (hooks_.slow) hooks_.slow(slow);
}

std::vector<SlotView> ActivityBoard::views() {
  std::vector<SlotView> views;
  const base::MutexLock lock(mutex_);
  for (const Activity* const activity : all_) {
    auto view = activity->slot_->read();
    if (!view) continue;
    view->client = activity->client_;
    views.push_back(std::move(*view));
  }
  return views;
}

bool ActivityBoard::cancel(std::uint64_t id) {
  const base::MutexLock lock(mutex_);
  for (Activity* const activity : all_)
    if (activity->slot_->cancel(id)) return true;
  return false;
}

// A cancelled activity takes the mutex when it ends. So the handle exists, and no later transaction is hit.
void ActivityBoard::interrupt_cancelled() {
  const base::MutexLock lock(mutex_);
  for (Activity* const activity : all_) {
    sqlite3* const db = activity->is_cancelled() ? activity->host_handle_.load() : nullptr;
    if (db == nullptr || std::exchange(activity->interrupted_, true)) continue;
    // A waiter looks at the flag itself. It may also have given up, and its handle may run something else by now.
    const auto view = activity->slot_->read();
    const bool may_compute = view && (view->phase == Phase::kReads || view->phase == Phase::kWrites);
    if (may_compute && sqlite3_get_autocommit(db) != 0) sqlite3_interrupt(db);  // see report_cancel()
  }
}

void ActivityBoard::sample_work() {
  const base::MutexLock lock(mutex_);
  for (Activity* const activity : all_) activity->work_.sample();
}

std::string ActivityBoard::holder_of(const std::string& database) {
  const base::MutexLock lock(mutex_);
  const auto found = holders_.find(database);
  return found != holders_.end() ? found->second : "";
}

void ActivityBoard::set_holders(std::map<std::string, std::string> holders) {
  const base::MutexLock lock(mutex_);
  holders_.swap(holders);
}

}  // namespace vfs
