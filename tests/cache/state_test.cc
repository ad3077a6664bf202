// The machine as a whole: two copies fed with the same commands stay equal, also when one of them is written to a file and read back in
// the middle; messages; a snapshot that is read while the state goes on.
#include "cache/state.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <thread>

#include "base/os/posix_env.h"
#include "base/random.h"
#include "cache/saved.h"
#include "tests/base/temp_dir.h"
#include "tests/cache/machine.h"
#include "tests/support/scale.h"

namespace cache::test {
namespace {

// All that the state holds, in an order of its own.
std::string content(const State& state) {
  base::Writer out;
  state.save(out);
  std::vector<SharedEntry> entries;
  for (const auto& shard : state.table().snapshot())
    if (shard) entries.insert(entries.end(), shard->begin(), shard->end());
  std::sort(entries.begin(), entries.end(), [](const auto& a, const auto& b) { return a->number < b->number; });
  for (const SharedEntry& entry : entries) {
    out.text(entry->cache);
    out.text(entry->key);
    base::put_value(out, entry->value);
    out.u64(static_cast<std::uint64_t>(entry->expires));
    out.u64(entry->changed.value);
  }
  return std::string(base::text_of(out.view()));
}

Command random_command(base::Random& random, Index now) {
  const std::string cache = random.chance(1, 2) ? "a" : "b";
  const std::string key = "key" + std::to_string(random.below(40));
  const Value value = std::string(static_cast<std::size_t>(random.below(200)) + 1, 'v');
  const Micros ttl = random.chance(1, 3) ? static_cast<Micros>(random.below(50)) * kMillisecond : 0;
  const Owner owner{{base::Incarnation{1 + random.below(2)}, 1}, random.below(4)};
  const std::string lock = "lock" + std::to_string(random.below(3));
  switch (random.below(14)) {
    case 0:
      return Take{cache, key};
    case 1:
      return Replace{cache, key, value, ttl};
    case 2:
      return CompareAndSet{cache, key, Value{}, value, ttl};
    case 3:
      return Remove{cache, key};
    case 4:
      return random.chance(1, 10) ? Command(Clear{cache}) : Command(Expire{cache, key, ttl});
    case 5:
      return CounterAdd{key, random.between(-5, 5)};
    case 6:
      return Notify{cache, value};
    case 7:
      return Lock{lock, owner, ttl, 100 * kMillisecond, random.chance(1, 2)};
    case 8:
      return Unlock{lock, now.value - random.below(std::min<std::uint64_t>(now.value, 5))};
    case 9:
      return random.chance(1, 2) ? Command(CloseConnection{owner})
                                 : Command(KeepSession{owner.session, 100 * kMillisecond});
    default:
      return Put{
          cache, key, value, ttl,
          random.chance(1, 4) ? Index{now.value - random.below(std::min<std::uint64_t>(now.value, 9))} : Index{}};
  }
}

TEST(State, SameCommands_SameStateAndAnswers_AlsoThroughAFile) {
  const testing_base::TempDir dir;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    base::Random random(seed);
    Machine one;
    auto other = std::make_unique<State>();
    one.value(Limits{20'000, 15'000, seed % 2 == 0});
    other->advance(one.index, one.time);
    other->apply(Limits{20'000, 15'000, seed % 2 == 0});
    for (int i = 0; i < 3000; ++i) {
      const Command command = random_command(random, one.index.next());
      ASSERT_TRUE(check(command));
      const Applied applied = one(command, static_cast<Micros>(random.below(3)) * kMillisecond);
      other->advance(one.index, one.time);
      const Applied again = other->apply(command);
      ASSERT_EQ(applied.number, again.number);
      ASSERT_EQ(applied.answer.has_value(), again.answer.has_value());
      if (applied.answer) {
        ASSERT_EQ(*applied.answer, *again.answer);
      }
      if (!random.chance(1, 300)) continue;
      ASSERT_TRUE(write_file(base::posix_env(), dir / "state", save(*other, one.index)));
      other = std::make_unique<State>();
      const auto index = read_file(base::posix_env(), dir / "state", *other);
      ASSERT_TRUE(index) << base::to_string(index.error());
      EXPECT_EQ(*index, one.index);
    }
    EXPECT_EQ(content(one.state), content(*other));
  }
}

TEST(State, Messages_HavePositionsWithoutGaps) {
  Machine run;
  EXPECT_EQ(run.value(Notify{"a", text("one")}), number(1));
  EXPECT_EQ(run.value(Notify{"b", text("two")}), number(1));
  EXPECT_EQ(run.value(Notify{"a", text("three")}), number(2));
  const auto messages = run.state.take_messages();
  ASSERT_EQ(messages.size(), 3U);
  EXPECT_EQ(messages[2]->position, 2U);
  EXPECT_EQ(messages[2]->payload, text("three"));
}

TEST(State, SnapshotReadElsewhere_IsOfItsMoment) {
  Machine run;
  for (int i = 0; i < 2000; ++i) run.value(Put{"c", std::to_string(i), number(0)});
  const Saved saved = save(run.state, run.index);
  std::int64_t sum = 0;
  std::thread reader([&] {
    for (const auto& shard : saved.entries)
      if (shard)
        for (const SharedEntry& entry : *shard) sum += std::get<std::int64_t>(entry->value) + 1;
  });
  for (int i = 0; i < 2000; ++i) run.value(Put{"c", std::to_string(i), number(1)});
  reader.join();
  EXPECT_EQ(sum, 2000);
  EXPECT_EQ(run.get("c", "7"), number(1));
}

// The flag orders nothing, so the thread sanitizer reports a race unless the table itself puts the write behind the read.
TEST(State, WriteAfterAReaderReleasedItsSnapshot_IsNoDataRace) {
  Machine run;
  run.value(Put{"c", "k", number(1)});
  std::size_t seen = 0;
  std::atomic<bool> released = false;
  std::thread reader([&] {
    for (const auto& shard : run.state.table().snapshot()) seen += shard ? shard->size() : 0;
    released.store(true, std::memory_order_relaxed);
  });
  while (!released.load(std::memory_order_relaxed)) std::this_thread::yield();
  run.value(Put{"c", "k", number(2)});
  reader.join();
  EXPECT_EQ(seen, 1u);
  EXPECT_EQ(run.state.table().find({"c", "k"})->value, number(2));
}

// While the state is written to a file, a write copies what it changes. A reader waits for one copy at most, and no copy is long.
TEST(State, WriteAfterASnapshot_CopiesASmallPartOfIt) {
  const auto count = test_support::scaled(100'000);
  Machine run;
  run.value(Limits{static_cast<std::uint64_t>(count) * 300, 0, true});
  const auto put = [&](int i) { run.value(Put{"c", std::to_string(i), number(i), kSecond * (1 + i % 5000)}); };
  for (int i = 0; i < 2 * count; ++i) put(i);
  ASSERT_LT(run.state.caches().list().at(0).entries, 2 * static_cast<std::uint64_t>(count)) << "nothing was evicted";
  const Saved saved = save(run.state, run.index);
  std::size_t largest = 0;
  for (const auto& shard : saved.entries) largest = std::max(largest, shard ? shard->size() : 0);
  EXPECT_LT(largest, 100 + 2 * static_cast<std::size_t>(count) / Table::kShardCount);
  Table::Snapshot before = saved.entries;
  for (int i = 0; i < 200; ++i) {
    put(2 * count + i);
    Table::Snapshot after = run.state.table().snapshot();
    std::size_t copied = 0;
    for (std::size_t shard = 0; shard < after.size(); ++shard) copied += after[shard] != before[shard] ? 1 : 0;
    EXPECT_LE(copied, 4u) << "one for the entry, the others for those that had to go";
    before = std::move(after);
  }
}

TEST(SavedFile, AnyChangedByte_IsNoticedOrHarmless) {
  const testing_base::TempDir dir;
  Machine run;
  run.value(Put{"c", "k", text("v")});
  run.value(CounterAdd{"n", 3});
  run.value(Notify{"t", text("m")});
  ASSERT_TRUE(write_file(base::posix_env(), dir / "state", save(run.state, run.index)));
  const auto whole = base::read_file(base::posix_env(), dir / "state", 1 << 20);
  ASSERT_TRUE(whole);
  for (std::size_t at = 16; at < whole->size(); ++at) {  // behind the header, which has no checksum
    base::Bytes bytes = *whole;
    bytes[at] ^= std::byte{1};
    ASSERT_TRUE(base::write_file_atomic(base::posix_env(), dir.path(), "bad", bytes));
    State state;
    EXPECT_FALSE(read_file(base::posix_env(), dir / "bad", state)) << "byte " << at;
  }
}

}  // namespace
}  // namespace cache::test
