// What holds for a Pipeline after each advance() (ARCHITECTURE 5.3). The simulator checks it after every task.
#include "base/check.h"
#include "vfs/pipeline/fence.h"
#include "vfs/pipeline/pipeline.h"

namespace vfs {
namespace {

void check_group(const Group& group) {
  CHECK(!group.members.empty());
  CHECK(group.members.back().digest == group.header.digest_after);
  CHECK(group.state < Group::State::kProposed || group.attempts > 0);
  const bool needs_own_entry =
      group.of_executor || group.header.part_count > 0 || has_more_than_fence(group.header.joined);
  CHECK(group.alone || !needs_own_entry);
  if (!group.alone) return;
  CHECK(group.members.size() == 1);
  CHECK(group.state != Group::State::kOpen);
}

void check_successor(const Group& before, const Group& group) {
  CHECK(before.number() < group.number());
  CHECK(before.state != Group::State::kOpen);
  CHECK(!before.alone);
  CHECK(before.header.digest_after == group.header.digest_before);
  // Only the first group is proposed. So a failure leaves its successors surely not applied.
  CHECK(group.attempts == 0);
}

}  // namespace

void check_groups(const std::deque<Group>& groups) {
  const Group* before = nullptr;
  for (const Group& group : groups) {
    check_group(group);
    if (before != nullptr) check_successor(*before, group);
    before = &group;
  }
}

void Pipeline::check_invariants() const {
  check_groups(groups_);
  CHECK(calls_.empty());
  lock_.check_invariants();
  CHECK(failed_through_ <= numbered_);

  // The lease is in use exactly while something needs it. Only a lost lease may be missing.
  const bool unsent = !groups_.empty() && groups_.back().state < Group::State::kSent;
  CHECK(lease_ != Lease::kInUse || needs_lease());
  CHECK(lease_ == Lease::kInUse || lease_is_lost_ || (lock_.is_free() && !unsent));

  // Whatever waits has a timer for its deadline. The gate keeps the deadline of the entry in flight.
  CHECK(lock_.state() != WriteLock::State::kReserved || !timers_.empty());
  CHECK(!lock_.has_waiters() || !timers_.empty() || lease_ == Lease::kAsked || lease_ == Lease::kReleasing);
  if (groups_.empty()) return;
  const Group::State first = groups_.front().state;
  CHECK(first == Group::State::kProposed || first == Group::State::kSent || !timers_.empty());
}

}  // namespace vfs
