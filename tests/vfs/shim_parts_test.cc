// The parts of the shim that need no SQLite: the frame map of a transaction, and the order of waiting writers.
#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "base/os/posix_env.h"
#include "tests/support/patience.h"
#include "vfs/shim/capture.h"
#include "vfs/shim/writer_queue.h"

namespace shim_test {
namespace {

using Frames = std::vector<std::pair<pages::PageNo, std::uint32_t>>;

// When `frame` commits with `page`, and leaves `size` pages.
Frames frames_of(vfs::Capture capture, std::uint32_t frame, pages::PageNo page, pages::PageNo size) {
  EXPECT_TRUE(capture.hold(frame, page, size));
  Frames all;
  for (const auto& each : capture.last_frames()) all.emplace_back(each.number, each.frame);
  return all;
}

TEST(Capture, LastImageOfAPage_Wins) {
  vfs::Capture capture;
  capture.reset();
  for (const auto& [frame, page] : {std::pair{11U, 3U}, {12U, 4U}, {13U, 3U}}) {
    ASSERT_TRUE(capture.add_header(frame, page));
    ASSERT_TRUE(capture.add_page(frame));
  }
  EXPECT_EQ(frames_of(capture, 14, 5, 10), (Frames{{3, 13}, {4, 12}, {5, 14}}));
  EXPECT_EQ(frames_of(capture, 14, 4, 10), (Frames{{3, 13}, {4, 14}})) << "the commit frame repeats a spilled page";
  EXPECT_EQ(frames_of(capture, 14, 1, 3), (Frames{{1, 14}, {3, 13}})) << "page 4 is beyond the end";
}

TEST(Capture, OverwrittenPage_KeepsItsFrame) {
  vfs::Capture capture;
  capture.reset();
  ASSERT_TRUE(capture.add_header(1, 2));
  ASSERT_TRUE(capture.add_page(1));
  ASSERT_TRUE(capture.add_header(2, 3));
  ASSERT_TRUE(capture.add_page(2));
  ASSERT_TRUE(capture.add_page(1));
  EXPECT_EQ(frames_of(capture, 3, 1, 3), (Frames{{1, 3}, {2, 1}, {3, 2}}));
}

TEST(Capture, RollbackTo_CutsTheUndoneFrames) {
  vfs::Capture capture;
  capture.reset();
  for (std::uint32_t frame = 5; frame < 10; ++frame) {
    ASSERT_TRUE(capture.add_header(frame, frame));
    ASSERT_TRUE(capture.add_page(frame));
  }
  ASSERT_TRUE(capture.add_header(7, 20));
  ASSERT_TRUE(capture.add_page(7));
  EXPECT_EQ(frames_of(capture, 8, 6, 30), (Frames{{5, 5}, {6, 8}, {20, 7}}));
  // The commit frame itself stands where undone frames stood.
  EXPECT_EQ(frames_of(capture, 6, 1, 30), (Frames{{1, 6}, {5, 5}}));
}

// SQLite 3.55: the page of each frame comes before its header.
TEST(Capture, PagesFirst_SameFrames) {
  vfs::Capture capture;
  capture.reset();
  EXPECT_TRUE(capture.empty());
  for (std::uint32_t frame = 5; frame < 10; ++frame) {
    ASSERT_TRUE(capture.add_page(frame));
    ASSERT_TRUE(capture.add_header(frame, frame));
  }
  EXPECT_TRUE(capture.pages_first());
  ASSERT_TRUE(capture.add_page(8));  // spilled again
  // ROLLBACK TO: the page of the next frame looks like an overwritten one until its header comes.
  ASSERT_TRUE(capture.add_page(7));
  ASSERT_TRUE(capture.add_header(7, 20));
  ASSERT_TRUE(capture.add_page(8));
  EXPECT_EQ(frames_of(capture, 8, 6, 30), (Frames{{5, 5}, {6, 8}, {20, 7}}));
}

TEST(Capture, PagesFirst_HeaderOfAnotherFrame_IsAnError) {
  vfs::Capture capture;
  capture.reset();
  ASSERT_TRUE(capture.add_page(3));
  EXPECT_FALSE(capture.add_header(4, 1));
  EXPECT_FALSE(capture.hold(4, 1, 1));
  ASSERT_TRUE(capture.add_header(3, 1));
  EXPECT_FALSE(capture.add_header(3, 1)) << "the page of a header that was there before";
  EXPECT_FALSE(capture.add_page(5));
}

TEST(Capture, GapsAndPagesWithoutHeader_AreErrors) {
  vfs::Capture capture;
  capture.reset();
  ASSERT_TRUE(capture.add_header(3, 1));
  EXPECT_FALSE(capture.add_header(5, 1));
  EXPECT_FALSE(capture.add_header(2, 1));
  EXPECT_FALSE(capture.add_page(4));
}

TEST(WriterQueue, Release_ReservesForTheFirstWaiter) {
  vfs::WriterQueue queue;
  int a = 0;
  int b = 0;
  int c = 0;
  queue.took(&a);
  EXPECT_TRUE(queue.held_by_this_thread(&b));
  EXPECT_FALSE(queue.held_by_this_thread(&a));
  std::atomic<bool> turn{false};
  std::thread waiter([&] {
    while (!queue.wait(&b, base::kSecond)) {
    }
    turn.store(true);
    EXPECT_TRUE(queue.may_ask(&b));
    queue.took(&b);
  });
  // Until b is in the queue, c waits behind it or before it; with the holder there nobody gets a turn.
  EXPECT_FALSE(queue.wait(&c, base::kMillisecond));
  EXPECT_FALSE(turn.load());
  queue.forget(&c);
  queue.released(&a);
  waiter.join();
  EXPECT_TRUE(turn.load());
  queue.released(&b);
  EXPECT_TRUE(queue.may_ask(&c));
}

TEST(WriterQueue, WaiterThatLeft_DoesNotKeepTheReservation) {
  vfs::WriterQueue queue;
  int a = 0;
  int b = 0;
  int c = 0;
  queue.took(&a);
  EXPECT_FALSE(queue.wait(&b, 0));  // in the queue, and its driver gives up without telling
  queue.released(&a);
  const base::Micros deadline = base::posix_env().now() + test_support::kPatience;
  while (!queue.may_ask(&c) && base::posix_env().now() < deadline) std::this_thread::yield();
  EXPECT_TRUE(queue.may_ask(&c));
}

// Whoever is awake may go first, but not for ever: the one that waits, here with a thread that never runs, gets its reservation.
TEST(WriterQueue, HolderThatComesBackAtOnce_GivesWayAfterAWhile) {
  vfs::WriterQueue queue;
  int a = 0;
  int b = 0;
  queue.took(&a);
  EXPECT_FALSE(queue.wait(&b, 0));
  const base::Micros deadline = base::posix_env().now() + test_support::kPatience;
  int again = 0;
  for (queue.released(&a); queue.may_ask(&a) && base::posix_env().now() < deadline; queue.released(&a)) {
    queue.took(&a);
    EXPECT_FALSE(queue.wait(&b, 0));  // changes nothing, unless its reservation ran out while this thread stood still
    ++again;
  }
  EXPECT_LT(base::posix_env().now(), deadline) << again;
  EXPECT_TRUE(queue.may_ask(&b));
}

}  // namespace
}  // namespace shim_test
