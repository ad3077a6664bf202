// How many deferred transactions reserve the write lock after one that wrote (vfs/snapshot/write_guess.h).
#include "vfs/snapshot/write_guess.h"

#include <gtest/gtest.h>

namespace vfs {
namespace {

struct WriteGuessTest : ::testing::Test {
  void write(bool is_refused) {
    guess.begin_transaction(1);
    guess.note_write(2);
    if (is_refused) guess.note_refused_upgrade();
    guess.end_snapshot();
  }
  // Returns how many of them had a reservation.
  int read(int transactions) {
    int reserved = 0;
    for (int count = 0; count < transactions; ++count) {
      reserved += guess.transaction_writes() ? 1 : 0;
      guess.begin_transaction(1);
      guess.end_snapshot();
    }
    return reserved;
  }

  std::atomic<int> shared{0};
  WriteGuess guess{shared};
};

TEST_F(WriteGuessTest, RefusedWrite_LengthensTheReservationsUntilWritesAreRare) {
  EXPECT_EQ(read(100), 0);
  write(false);
  EXPECT_EQ(read(100), 8);
  write(true);
  EXPECT_EQ(read(20), 20);
  write(false);
  EXPECT_EQ(read(100), 24);
  write(false);
  EXPECT_EQ(read(100), 8);
}

}  // namespace
}  // namespace vfs
