// The keys that a connection has missed (ext/functions/misses.h).
#include "ext/functions/misses.h"

#include <gtest/gtest.h>

#include <string>

namespace ext {
namespace {

constexpr base::Index kSeen{7};

TEST(Misses, Key_IsTakenOnce) {
  Misses misses;
  EXPECT_FALSE(misses.take("prices", "7", 0));
  misses.add("prices", "7", kSeen, 100);
  EXPECT_FALSE(misses.take("prices", "8", 100));
  EXPECT_FALSE(misses.take("price", "s7", 100)) << "cache and key are two names";
  EXPECT_EQ(misses.take("prices", "7", 100), kSeen);
  EXPECT_FALSE(misses.take("prices", "7", 100));
}

TEST(Misses, OldMiss_IsForgotten) {
  Misses misses;
  misses.add("prices", "7", kSeen, 100);
  misses.add("prices", "8", kSeen, 100);
  EXPECT_EQ(misses.take("prices", "7", 100 + Misses::kKept), kSeen);
  EXPECT_FALSE(misses.take("prices", "8", 101 + Misses::kKept));
}

TEST(Misses, Write_ForgetsAll) {
  Misses misses;
  misses.add("prices", "7", kSeen, 100);
  misses.clear();
  EXPECT_FALSE(misses.take("prices", "7", 100));
}

TEST(Misses, ManyKeys_NoneIsLost) {
  Misses misses;
  for (std::size_t key = 0; key < Misses::kKeysMax; ++key) misses.add("prices", std::to_string(key), kSeen, 100);
  EXPECT_FALSE(misses.overflow(100).oldest);
  misses.add("prices", "one more", base::Index{9}, 100);
  misses.add("prices", "two more", base::Index{8}, 100);
  const base::Micros later = 100 + Misses::kKept;
  misses.add("prices", "of the next period", kSeen, later);
  for (std::size_t key = 0; key < Misses::kKeysMax; ++key)
    ASSERT_EQ(misses.take("prices", std::to_string(key), later), kSeen);
  EXPECT_EQ(misses.overflow(later).oldest, base::Index{8});
  EXPECT_EQ(misses.overflow(later).newest, base::Index{9});
  EXPECT_FALSE(misses.overflow(later + 1).oldest);
}

}  // namespace
}  // namespace ext
