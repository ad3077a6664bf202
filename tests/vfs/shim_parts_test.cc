// The part of the shim that needs no SQLite: the frame map of a transaction.
#include <gtest/gtest.h>

#include <vector>

#include "vfs/shim/capture.h"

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

}  // namespace
}  // namespace shim_test
