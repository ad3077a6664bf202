// See early_holders.h.
#include "vfs/lock/early_holders.h"

#include <algorithm>

#include "base/os/posix_env.h"
#include "vfs/shim/shim_connection.h"

namespace vfs {
namespace {

// Most holders end within this time, which is sooner than the commits ahead of them.
constexpr base::Micros kShortHold = 5 * base::kMillisecond;

}  // namespace

void EarlyHolders::add(ShimConnection& holder, std::uint64_t group) {
  const base::MutexLock lock(mutex_);
  holds_.push_back({++numbered_, &holder, group, base::now(), std::this_thread::get_id(),
                    holder.view.admitted == Admitted::kStatement});
  any_.store(true);
}

bool EarlyHolders::remove(const ShimConnection& holder) {
  if (!any_.load()) return false;
  const base::MutexLock lock(mutex_);
  return erase(&holder);
}

bool EarlyHolders::erase(const ShimConnection* holder) {
  const auto found =
      std::find_if(holds_.begin(), holds_.end(), [holder](const Hold& each) { return each.holder == holder; });
  if (found == holds_.end()) return false;
  const bool is_doomed = found->is_doomed;
  holds_.erase(found);
  any_.store(!holds_.empty());
  ended_.notify_all();
  return is_doomed;
}

EarlyHolders::Hold* EarlyHolders::find(const Hold& hold) {
  for (Hold& each : holds_)
    if (each.number == hold.number && !each.is_doomed) return &each;
  return nullptr;
}

// A holder that comes later has got its lock after this read began.
void EarlyHolders::await_their_base(ShimConnection& reader) {
  if (!any_.load()) return;
  std::vector<Hold> awaited;
  {
    const base::MutexLock lock(mutex_);
    for (const Hold& hold : holds_)
      if (!hold.is_statement || hold.thread == std::this_thread::get_id()) awaited.push_back(hold);
  }
  for (const Hold& hold : awaited) await(reader, hold);
}

void EarlyHolders::await(ShimConnection& reader, const Hold& hold) {
  reader.activity.enter(Phase::kFreshens);
  Gate& gate = reader.node->gate();
  // These two levels must work without a quorum. Other reads, and the hooks of a write, wait for a slow commit as for a slow leader.
  const bool may_be_stale = reader.level.is_local() || reader.level.kind == ReadLevel::Kind::kBounded;
  const base::Micros deadline = gate.now() + (may_be_stale && !hold.is_statement ? kStall : gate.commit_timeout());
  base::MutexLock lock(mutex_);
  bool may_end = hold.thread != std::this_thread::get_id();
  while (may_end && find(hold) != nullptr) may_end = ended_.wait_until(mutex_, hold.since + kShortHold);
  while (find(hold) != nullptr) {
    lock.unlock();
    const base::Micros asked_at = gate.now();
    const bool published = reader.database->await_group(reader, hold.group, std::min(asked_at + kStall, deadline),
                                                        [&reader] { return reader.node->stopped(); });
    // Of a group that has failed, the answer comes at once.
    const bool is_slow = !published && gate.now() >= asked_at + kStall / 2 && gate.now() < deadline;
    lock.lock();
    Hold* const listed = find(hold);
    if (is_slow || listed == nullptr) continue;
    if (published) {
      erase(hold.holder);
    } else {
      hold.holder->doom(broken_lock_error(reader));
      listed->is_doomed = true;
    }
  }
}

}  // namespace vfs
