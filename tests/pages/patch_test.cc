// make_patch, merge_patches and apply_patch against random pages: exact, idempotent (R14), short.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "pages/tx.h"
#include "tests/pages/samples.h"

namespace pages_test {
namespace {

using pages::PatchKind;

// Changes `runs` random stretches.
base::Bytes edited(std::mt19937_64& random, const base::Bytes& page, int runs, std::size_t length_max) {
  base::Bytes after = page;
  for (int i = 0; i < runs; ++i) {
    const std::size_t at = random() % page.size();
    const std::size_t size = std::min<std::size_t>(1 + random() % length_max, page.size() - at);
    for (std::size_t j = 0; j < size; ++j) after[at + j] = static_cast<std::byte>(random());
  }
  return after;
}

TEST(Patch, RandomEdits_ApplyExactly) {
  std::mt19937_64 random(1);
  for (int round = 0; round < 3000; ++round) {
    const std::size_t size = std::size_t{512} << (round % 8);
    if (size > 8192 && round % 16 != 7) continue;
    const base::Bytes before = random_page(random, size);
    const base::Bytes after = edited(random, before, static_cast<int>(random() % 12), 1 + random() % 200);
    const pages::Patch patch = pages::make_patch(3, before, after);
    EXPECT_LE(patch.body.size(), size);
    base::Bytes image = before;
    ASSERT_TRUE(pages::apply_patch(patch, image));
    ASSERT_EQ(image, after) << "round " << round;
    ASSERT_TRUE(pages::apply_patch(patch, image));  // over its own result
    ASSERT_EQ(image, after);
  }
}

// Redo over a base that already holds some of the later images gives the last image.
TEST(Patch, RedoOverFuzzyBase_GivesTheLastImage) {
  std::mt19937_64 random(2);
  for (int round = 0; round < 200; ++round) {
    std::vector<base::Bytes> images = {random_page(random, 4096)};
    std::vector<pages::Patch> patches;
    for (int i = 0; i < 6; ++i) {
      images.push_back(edited(random, images.back(), 3, 300));
      patches.push_back(pages::make_patch(1, images[images.size() - 2], images.back()));
    }
    base::Bytes base = images[0];
    for (std::size_t sector = 0; sector < 8; ++sector) {  // each sector from some moment
      const base::Bytes& from = images[random() % images.size()];
      std::copy_n(from.begin() + static_cast<std::ptrdiff_t>(sector * 512), 512,
                  base.begin() + static_cast<std::ptrdiff_t>(sector * 512));
    }
    for (const pages::Patch& patch : patches) ASSERT_TRUE(pages::apply_patch(patch, base));
    ASSERT_EQ(base, images.back());
  }
}

bool is_decoded(const pages::Patch& patch, std::uint32_t page_size) {
  pages::Tx tx = sample_tx();
  tx.header.page_size = page_size;
  tx.header.patch_count = 1;
  tx.patches = {patch};
  const auto decoded = pages::decode_tx(pages::encode(tx));
  return decoded && same(decoded->patches, tx.patches);
}

// As a group does it: each patch is merged into the result so far.
TEST(Patch, Merged_DoesWhatAllDoInTurn) {
  std::mt19937_64 random(6);
  std::set<PatchKind> kinds;
  for (int round = 0; round < 600; ++round) {
    SCOPED_TRACE("round " + std::to_string(round));
    const std::uint32_t size = round % 50 == 0 ? 65536 : 512U << (round % 4);
    const base::Bytes first = random_page(random, size);
    base::Bytes image = first;
    std::vector<base::Bytes> images;
    pages::Patch merged{3, PatchKind::kRuns, {}};
    for (int step = 0; step < 5; ++step) {
      const auto way = random() % 12;  // 0: a new page; 1: all bytes change; 2: back to the first image
      const base::Bytes from = way == 0   ? base::Bytes(size)
                               : way == 1 ? random_page(random, size)
                               : way == 2 ? first
                                          : image;
      const base::Bytes after = edited(random, from, static_cast<int>(random() % 8), 1 + random() % (size / 4));
      const pages::Patch next = pages::make_patch(3, way == 0 ? base::ByteView() : base::ByteView(image), after);
      const auto both = pages::merge_patches(merged, next, size);
      ASSERT_TRUE(both);
      ASSERT_EQ(both->page, 3U);
      merged = *both;
      ASSERT_TRUE(is_decoded(merged, size));
      kinds.insert(merged.kind);
      image = after;
      images.push_back(after);
      // Redo may find any of the images (R14).
      for (base::Bytes result : {first, images[random() % images.size()]}) {
        ASSERT_TRUE(pages::apply_patch(merged, result));
        ASSERT_EQ(result, image) << "step " << step;
      }
    }
  }
  EXPECT_EQ(kinds.size(), 3U);
}

TEST(Patch, MergedRunsThatCoverThePage_AreStillAPatch) {
  const base::Bytes first(512);
  base::Bytes half = first;
  std::fill_n(half.begin(), 256, std::byte{1});
  const base::Bytes last(512, std::byte{1});
  const auto merged = pages::merge_patches(pages::make_patch(1, first, half), pages::make_patch(1, half, last), 512);
  ASSERT_TRUE(merged);
  EXPECT_TRUE(is_decoded(*merged, 512));
  base::Bytes image = first;
  ASSERT_TRUE(pages::apply_patch(*merged, image));
  EXPECT_EQ(image, last);
}

TEST(Patch, MergeOfAMalformedOne_IsRefused) {
  const base::Bytes zeros(1024);
  base::Bytes after = zeros;
  after[1000] = std::byte{1};
  const pages::Patch beyond = pages::make_patch(1, zeros, after);
  const pages::Patch empty{1, PatchKind::kRuns, {}};
  for (const auto& merged : {pages::merge_patches(beyond, empty, 512), pages::merge_patches(empty, beyond, 512)}) {
    ASSERT_FALSE(merged);
    EXPECT_EQ(merged.error().code, base::Code::kCorrupt);
  }
}

TEST(Patch, NothingChanged_IsEmptyRuns) {
  std::mt19937_64 random(3);
  const base::Bytes page = random_page(random, 4096);
  const pages::Patch patch = pages::make_patch(1, page, page);
  EXPECT_EQ(patch.kind, PatchKind::kRuns);
  EXPECT_TRUE(patch.body.empty());
}

TEST(Patch, WholePageChanged_IsFull) {
  std::mt19937_64 random(4);
  const base::Bytes before = random_page(random, 4096);
  base::Bytes after = before;
  for (std::byte& byte : after) byte ^= std::byte{1};
  const pages::Patch patch = pages::make_patch(1, before, after);
  EXPECT_EQ(patch.kind, PatchKind::kFull);
  EXPECT_EQ(patch.body, after);
}

TEST(Patch, NewPage_IsZerosPlusRunsOrFull) {
  base::Bytes after(4096);
  after[100] = std::byte{7};
  pages::Patch patch = pages::make_patch(5, {}, after);
  EXPECT_EQ(patch.kind, PatchKind::kZeros);
  EXPECT_EQ(patch.body.size(), 3u);
  base::Bytes image(4096, std::byte{0xee});
  ASSERT_TRUE(pages::apply_patch(patch, image));
  EXPECT_EQ(image, after);
  patch = pages::make_patch(5, {}, base::Bytes(4096));
  EXPECT_EQ(patch.kind, PatchKind::kZeros);
  EXPECT_TRUE(patch.body.empty());
  std::mt19937_64 random(5);
  EXPECT_EQ(pages::make_patch(5, {}, random_page(random, 4096)).kind, PatchKind::kFull);
}

TEST(Patch, NearbyRuns_AreJoined) {
  const base::Bytes before(4096);
  const auto body_size = [&](std::vector<std::size_t> places) {
    base::Bytes after = before;
    for (const std::size_t place : places) after[place] = std::byte{1};
    return pages::make_patch(1, before, after).body.size();
  };
  EXPECT_EQ(body_size({10}), 3u);
  EXPECT_EQ(body_size({10, 11}), 4u);
  EXPECT_EQ(body_size({10, 12}), 5u);   // one run of 3
  EXPECT_EQ(body_size({10, 13}), 6u);   // one run of 4
  EXPECT_EQ(body_size({10, 14}), 6u);   // two runs
  EXPECT_EQ(body_size({0, 4095}), 7u);  // the gap takes two bytes
}

}  // namespace
}  // namespace pages_test
