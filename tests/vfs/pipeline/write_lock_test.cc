// The write lock alone, in virtual time. The simulator runs it inside the pipeline.
#include "vfs/pipeline/write_lock.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

namespace vfs {
namespace {

using base::kMillisecond;
using base::kSecond;
using State = WriteLock::State;

class WriteLockTest : public testing::Test {
 protected:
  void TearDown() override { lock_.check_invariants(); }
  void ask(int who, LockRequest request = {}) {
    if (request.deadline == 0) request.deadline = now_ + 10 * kSecond;
    lock_.enqueue({&clients_.at(who), request, {}, now_});
    lock_.check_invariants();
  }
  void release(int who) { lock_.release(&clients_.at(who)); }
  int number_of(const WriteLock::Waiter& waiter) {
    return static_cast<int>(static_cast<int*>(waiter.who) - clients_.data());
  }
  int grant() { return number_of(lock_.grant(now_)); }
  std::string overdue(bool busy_elsewhere = false) {
    std::string numbers;
    for (const auto& waiter : lock_.take_overdue(now_, busy_elsewhere)) numbers += std::to_string(number_of(waiter));
    return numbers;
  }

  std::array<int, 4> clients_{};
  base::Micros now_ = 100 * kSecond;
  WriteLock lock_;
};

TEST_F(WriteLockTest, Waiters_AreServedInTheOrderOfTheirFirstRequest) {
  ask(0);
  ask(1);
  ask(2, {.since = now_ - 1});
  for (const int next : {2, 0, 1}) {
    EXPECT_EQ(grant(), next);
    release(next);
    ++now_;
    if (next == 2) ask(2);
  }
  EXPECT_EQ(grant(), 2);
}

TEST_F(WriteLockTest, WaiterThatGaveUp_LeavesNothingBehind) {
  ask(0);
  grant();
  ask(1, {.patience = kMillisecond});
  EXPECT_EQ(lock_.next_overdue(false), now_ + kMillisecond);
  now_ += kMillisecond;
  EXPECT_EQ(overdue(), "1");
  EXPECT_EQ(lock_.wanted_at(now_ + kSecond), now_);
  release(0);
  EXPECT_TRUE(lock_.is_free());
  EXPECT_FALSE(lock_.has_waiters());
}

TEST_F(WriteLockTest, Reservation_MakesWritersWaitAndNeverFail) {
  ask(0, {.reserves = true});
  grant();
  ask(1);
  now_ += kReservationMax - 1;
  lock_.end_reservation(now_);
  EXPECT_EQ(overdue(), "");
  EXPECT_EQ(lock_.state(), State::kReserved);
  lock_.end_reservation(++now_);
  EXPECT_FALSE(lock_.upgrade(clients_.data(), now_));
  EXPECT_EQ(grant(), 1);
}

TEST_F(WriteLockTest, Upgrade_ComesBeforeEveryWaiter) {
  ask(0, {.reserves = true});
  grant();
  ask(1, {.since = 1});
  EXPECT_FALSE(lock_.upgrade(&clients_[1], now_));
  EXPECT_TRUE(lock_.upgrade(clients_.data(), now_));
  lock_.end_reservation(now_ + kSecond);
  EXPECT_EQ(lock_.state(), State::kLocked);
  EXPECT_EQ(overdue(), "1");
}

TEST_F(WriteLockTest, WriterOnTheThreadOfTheReader_TakesItsPlace) {
  ask(0, {.reserves = true, .single_threaded = true});
  grant();
  ++now_;
  ask(1);
  EXPECT_EQ(lock_.state(), State::kReserved);
  ++now_;
  ask(2, {.single_threaded = true});
  EXPECT_EQ(grant(), 2);
}

TEST_F(WriteLockTest, ShortTransactionsWithoutAnEnd_UseUpPatienceOnlyAfterAStall) {
  const base::Micros asked_at = now_;
  ask(0, {.patience = 10 * kMillisecond});
  do {
    release(1);
    ask(1, {.since = 1});
    ASSERT_EQ(grant(), 1);
    now_ += 5 * kMillisecond;
  } while (overdue().empty());
  EXPECT_EQ(now_ - asked_at, kStall + 10 * kMillisecond);
}

TEST_F(WriteLockTest, NoOpenTransaction_OnlyTheDeadlineEndsAWait) {
  ask(0, {.deadline = now_ + kSecond});
  ask(1);
  now_ += kSecond;
  EXPECT_EQ(overdue(), "0");
  EXPECT_EQ(overdue(true), "1");
}

}  // namespace
}  // namespace vfs
