// The key/value store as a cluster in virtual time: what is acknowledged is found, and everything becomes equal again.
#include "kv/core.h"

#include <gtest/gtest.h>

#include <cstdlib>

#include "kv/siblings.h"
#include "tests/kv/world.h"
#include "tests/support/scale.h"

namespace kv::test {
namespace {

constexpr Options kMajority{.copies = 3, .acks = 2, .reads = 2};

std::string name_of(std::uint64_t number) { return "key " + std::to_string(number); }
base::Value text(const std::string& value) { return value; }

std::string all_complaints(const World& world) {
  std::string text;
  for (const std::string& complaint : world.complaints) text += complaint + "\n";
  return text;
}

TEST(KvCore, NodeAlone_AnswersAtOnce) {
  World world(1, 1);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("1")));
  const auto got = world.get_now(NodeId{1}, "a");
  ASSERT_TRUE(got);
  EXPECT_EQ(got->entry->value, text("1"));
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", {}));
  EXPECT_EQ(world.get_now(NodeId{1}, "a")->entry, nullptr);
}

TEST(KvCore, WriteOnOneNode_IsReadOnAll) {
  World world(1, 3);
  ASSERT_GE(world.run_until([&] { return world.all_whole(); }, 2 * kSecond), 0);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("1")));
  world.run(10 * kMillisecond);
  for (const NodeId node : world.nodes()) EXPECT_EQ(world.get_now(node, "a")->entry->value, text("1"));
}

// The round of a comparison with one peer begins every second: so both halves are equal within two.
TEST(KvCore, BothSidesOfACut_GoOnAndAreEqualAfterIt) {
  World world(1, 3);
  world.run(kSecond);
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  for (std::uint64_t i = 0; i < 1000; ++i) {
    ASSERT_TRUE(world.put_now(NodeId{1 + i % 2}, name_of(i), text("majority")));
    ASSERT_TRUE(world.put_now(NodeId{3}, name_of(500 + i), text("alone"), {.acks = 1}));
  }
  const auto refused = world.put_now(NodeId{3}, "x", text("alone"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, base::Code::kNoQuorum);
  EXPECT_NE(refused.error().message.find("{\"w\":1}"), std::string::npos);
  EXPECT_FALSE(world.converged());
  world.heal();
  const Micros took = world.run_until([&] { return world.converged(); }, 10 * kSecond);
  EXPECT_GE(took, 0);
  EXPECT_LE(took, 2 * kCompareEvery);
  EXPECT_EQ(world.get_now(NodeId{1}, name_of(1200))->entry->value, text("alone"));
}

TEST(KvCore, WipedNode_IsFilledAndDoesNotOutvote) {
  World world(1, 3);
  world.run(kSecond);
  for (std::uint64_t i = 0; i < 3000; ++i)
    ASSERT_TRUE(world.put_now(NodeId{1 + i % 3}, name_of(i), text(std::string(2000, 'v'))));
  world.wipe(NodeId{2});
  EXPECT_NE(world.get_now(NodeId{2}, name_of(7))->entry, nullptr) << "it asks the others for what it lacks";
  EXPECT_GE(world.run_until([&] { return world.core(NodeId{2}).whole(); }, 10 * kSecond), 0);
  EXPECT_TRUE(world.converged());
  EXPECT_EQ(world.core(NodeId{2}).store().count(), 3000U);
}

TEST(KvCore, NodeThatHasJustStarted_WaitsForTheOthers) {
  World world(1, 3);
  world.run(kSecond);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("1")));
  world.run(kSecond);
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  world.wipe(NodeId{3});
  std::optional<base::Result<Outcome>> got;
  std::optional<base::Result<Outcome>> written;
  world.core(NodeId{3}).get("a", {}, [&](base::Result<Outcome> result) { got = std::move(result); });
  world.core(NodeId{3}).put("b", text("2"), {}, [&](base::Result<Outcome> result) { written = std::move(result); });
  world.run(500 * kMillisecond);
  EXPECT_FALSE(got);
  world.heal();
  world.run(kSecond);
  ASSERT_TRUE(got && *got && written && *written);
  EXPECT_EQ((*got)->entry->value, text("1"));
}

TEST(KvCore, NodeBecomesWholeDuringARead_AnswersFromItsOwnCopy) {
  World world(1, 3);
  world.run(kSecond);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("1")));
  world.wipe(NodeId{3});
  Core& wiped = world.core(NodeId{3});
  std::optional<base::Result<Outcome>> got;
  wiped.get("a", {}, [&](base::Result<Outcome> result) { got = std::move(result); });
  ASSERT_FALSE(wiped.take_frames().empty());  // the questions are lost
  ASSERT_GE(world.run_until([&] { return wiped.whole(); }, kSecond), 0);
  ASSERT_FALSE(got);
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  world.run(kSecond);
  ASSERT_TRUE(got && *got && (*got)->entry != nullptr);
  EXPECT_EQ((*got)->entry->value, text("1"));
}

TEST(KvCore, MembersComeAndGo_EachKeyHasItsCopies) {
  World world(1, 3);
  for (std::uint64_t i = 0; i < 2000; ++i) ASSERT_TRUE(world.put_now(NodeId{1 + i % 3}, name_of(i), text("v")));
  for (const std::size_t count : {5U, 6U, 4U}) {
    std::vector<Share> members;
    for (std::size_t i = 1; i <= count; ++i) {
      members.push_back({NodeId{i}});
      if (i > world.nodes().size()) world.start(NodeId{i});
    }
    world.set_members(members);
    world.run(kSecond);
    while (world.nodes().size() > count) world.stop(world.nodes().back());
    ASSERT_GE(world.run_until([&] { return world.all_whole() && world.converged(); }, 120 * kSecond), 0) << count;
    std::size_t copies = 0;
    for (const NodeId node : world.nodes()) copies += world.core(node).store().count();
    EXPECT_EQ(copies, 3U * 2000U);
  }
}

TEST(KvCore, OnlyCopyOfAKey_MovesToItsNewKeeper) {
  World world(1, 3);
  world.run(kSecond);
  for (std::uint64_t i = 0; i < 500; ++i)
    ASSERT_TRUE(world.put_now(NodeId{1 + i % 3}, name_of(i), text("v"), {.copies = 1, .acks = 1}));
  world.start(NodeId{4});
  world.set_members({{NodeId{1}}, {NodeId{2}}, {NodeId{3}}, {NodeId{4}}});
  ASSERT_GE(world.run_until([&] { return world.all_whole() && world.converged(); }, 120 * kSecond), 0);
  EXPECT_NEAR(static_cast<double>(world.core(NodeId{4}).store().count()), 125, 50);
  for (std::uint64_t i = 0; i < 500; ++i)
    ASSERT_NE(world.get_now(NodeId{1 + i % 4}, name_of(i), {.copies = 1, .acks = 1})->entry, nullptr);
}

TEST(KvCore, WeightOfAMember_IsItsShareOfTheKeys) {
  World world(1, 4);
  world.run(kSecond);
  for (std::uint64_t i = 0; i < 4000; ++i)
    ASSERT_TRUE(world.put_now(NodeId{1 + i % 4}, name_of(i), text("v"), {.copies = 1, .acks = 1}));
  world.set_members({{NodeId{1}, 100}, {NodeId{2}, 50}, {NodeId{3}, 50}, {NodeId{4}, 0}});
  world.run(kSecond);
  ASSERT_GE(world.run_until([&] { return world.all_whole() && world.converged(); }, 120 * kSecond), 0);
  const auto count = [&](std::uint64_t node) { return static_cast<double>(world.core(NodeId{node}).store().count()); };
  EXPECT_NEAR(count(1), 2000, 200);
  EXPECT_NEAR(count(2), 1000, 200);
  EXPECT_NEAR(count(3), 1000, 200);
  EXPECT_EQ(count(4), 0);
  EXPECT_NE(world.get_now(NodeId{4}, name_of(7), {.copies = 1, .acks = 1})->entry, nullptr) << "it asks the others";
}

TEST(KvCore, RemovedKey_StaysRemovedAndIsForgotten) {
  World world(1, 3);
  world.run(kSecond);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("old"), {.acks = 3}));
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", {}));
  world.run(600 * kSecond);
  EXPECT_EQ(world.core(NodeId{1}).store().removed(), 1U) << "node 3 has not heard of it";
  world.heal();
  world.run(2 * kSecond);
  EXPECT_EQ(world.get_now(NodeId{3}, "a")->entry, nullptr);
  world.run(200 * kSecond);
  for (const NodeId node : world.nodes()) EXPECT_EQ(world.core(node).store().count(), 0U);
}

TEST(KvCore, KeyWithATimeToLive_ExpiresEverywhere) {
  World world(1, 3);
  world.run(kSecond);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("v"), {.acks = 3, .ttl_ms = 5000}));
  world.run(4 * kSecond);
  world.turn_clock(NodeId{3}, 3600 * kSecond);
  world.run(100 * kMillisecond);
  for (const NodeId node : world.nodes()) EXPECT_NE(world.get_now(node, "a")->entry, nullptr) << "one clock is wrong";
  world.run(2 * kSecond);
  for (const NodeId node : world.nodes()) EXPECT_EQ(world.get_now(node, "a")->entry, nullptr);
  world.run(200 * kSecond);
  for (const NodeId node : world.nodes()) EXPECT_EQ(world.core(node).store().count(), 0U);
}

TEST(KvCore, ClockOfOneNodeJumps_TheLastWriteWins) {
  World world(1, 3);
  world.run(kSecond);
  for (const Micros by : {-3600 * kSecond, 7200 * kSecond, 86400 * 365 * kSecond}) {
    world.turn_clock(NodeId{1}, by);
    for (int i = 0; i < 20; ++i) {
      const NodeId node{1 + static_cast<std::uint64_t>(i) % 3};
      ASSERT_TRUE(world.put_now(node, "a", std::int64_t{i}));
      EXPECT_EQ(world.get_now(node, "a", kMajority)->entry->value, base::Value(std::int64_t{i}));
    }
  }
}

TEST(KvCore, ClockBehindTheOthers_LaterWriteWins) {
  World world(1, 3);
  world.run(kSecond);
  world.cut(NodeId{2}, NodeId{1});
  world.cut(NodeId{2}, NodeId{3});
  for (const NodeId node : {NodeId{1}, NodeId{3}}) world.turn_clock(node, 50 * kSecond);
  world.run(kSecond);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("first")));
  world.heal();
  ASSERT_TRUE(world.put_now(NodeId{2}, "a", text("second")));
  EXPECT_EQ(world.get_now(NodeId{3}, "a", kMajority)->entry->value, text("second"));
}

TEST(KvCore, ClockAheadWhileAlone_ItsWritesSpreadWhenItIsRight) {
  World world(1, 3);
  world.run(kSecond);
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  world.wipe(NodeId{3});  // what it knew of the others' clocks is gone too
  world.turn_clock(NodeId{3}, 86400 * kSecond);
  ASSERT_TRUE(world.put_now(NodeId{3}, "a", text("ahead"), {.acks = 1}));
  world.heal();
  ASSERT_GE(world.run_until([&] { return world.converged(); }, 10 * kSecond), 0);
  EXPECT_EQ(world.get_now(NodeId{1}, "a")->entry->value, text("ahead"));
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("later")));
  world.run(kSecond);
  EXPECT_EQ(world.get_now(NodeId{3}, "a")->entry->value, text("later"));
}

TEST(KvCore, Scan_GivesAllKeysInOrderOnce) {
  World world(1, 5);
  std::set<std::string> written;
  for (std::uint64_t i = 0; i < 2500; ++i) {
    written.insert(name_of(i));
    ASSERT_TRUE(world.put_now(NodeId{1 + i % 5}, name_of(i), text("v")));
  }
  ASSERT_TRUE(world.put_now(NodeId{1}, "other", text("v")));
  std::vector<std::string> found;
  for (bool more = true; more;) {
    std::optional<base::Result<Outcome>> answer;
    world.core(NodeId{4}).scan("key ", found.empty() ? "" : found.back(), 700,
                               [&](base::Result<Outcome> result) { answer = std::move(result); });
    while (!answer) world.run(kMillisecond);
    ASSERT_TRUE(*answer);
    for (const SharedEntry& row : (**answer).rows) found.push_back(row->key);
    more = (**answer).more;
  }
  EXPECT_EQ(found, std::vector<std::string>(written.begin(), written.end()));
}

TEST(KvCore, FullStore_RefusesAndCanBeEmptied) {
  Core core(NodeId{1}, 1 << 20, 1);
  core.set_time(kSecond, kSecond);
  core.set_members({{NodeId{1}}});
  int written = 0;
  base::Status last;
  while (last && written < 10000) {
    core.put(name_of(static_cast<std::uint64_t>(written++)), text(std::string(1000, 'v')), {},
             [&](const base::Result<Outcome>& result) { last = result ? base::ok() : base::Status(result.error()); });
    for (Answer& answer : core.take_answers()) answer.finish(std::move(answer.result));
  }
  ASSERT_FALSE(last);
  EXPECT_EQ(last.error().code, base::Code::kFull);
  EXPECT_NE(last.error().message.find("kv_size_max"), std::string::npos);
  core.put(name_of(0), {}, {}, [&](const base::Result<Outcome>& result) { EXPECT_TRUE(result); });
  for (Answer& answer : core.take_answers()) answer.finish(std::move(answer.result));
  EXPECT_LT(core.store().bytes(), std::uint64_t{1} << 20);
}

// What a file is told gives the same entries again, also what was overwritten, removed and expired meanwhile.
TEST(KvCore, ChangesOfAFile_GiveTheSameStoreAgain) {
  World world(1, 3);
  world.run(kSecond);
  Core& core = world.core(NodeId{2});
  core.keep_changes(true);
  std::map<std::string, SharedEntry> file;
  const auto save = [&] {
    const Changes changes = core.take_changes();
    if (changes.afresh) file.clear();
    for (const Change& change : changes.list) file[change.entry->key] = change.erased ? nullptr : change.entry;
  };
  for (std::uint64_t i = 0; i < 3000; ++i) {
    const std::string key = name_of(world.random.below(100));
    const bool removes = world.random.chance(1, 5);
    ASSERT_TRUE(world.put_now(NodeId{1 + i % 3}, key, removes ? std::optional<base::Value>() : text("v"),
                              {.ttl_ms = world.random.chance(1, 5) ? 1000U : 0U}));
    if (i % 100 == 0) world.run(10 * kSecond);
    if (i % 50 == 0) save();
  }
  save();
  Core again(NodeId{2}, 1 << 30, 1);
  for (const auto& [key, entry] : file)
    if (entry != nullptr) again.restore({entry});
  EXPECT_EQ(again.store().count(), core.store().count());
  for (std::size_t slot = 0; slot < kSlotCount; ++slot)
    ASSERT_EQ(again.store().digest(slot, 0), core.store().digest(slot, 0));
}

// A node that was away for long is told what was removed, and dies before that is in its file. Then it comes back with the old values once more.
TEST(KvCore, NodeDiesBeforeItsFileHasTheRemovals_TheyStayRemoved) {
  World world(1, 3);
  world.run(kSecond);
  for (std::uint64_t i = 0; i < 300; ++i) ASSERT_TRUE(world.put_now(NodeId{1}, name_of(i), text("old"), {.acks = 3}));
  const std::vector<SharedEntry> file = world.file_of(NodeId{3});
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  for (std::uint64_t i = 0; i < 300; ++i) ASSERT_TRUE(world.put_now(NodeId{1}, name_of(i), {}));
  world.run(300 * kSecond);
  world.heal();
  world.wipe(NodeId{3}, file);
  ASSERT_GE(world.run_until([&] { return world.all_whole() && world.converged(); }, 10 * kSecond), 0);
  world.run(3 * kSecond);
  world.cut(NodeId{3}, NodeId{1});
  world.cut(NodeId{3}, NodeId{2});
  world.run(60 * kSecond);
  world.heal();
  world.wipe(NodeId{3}, file);
  world.run(10 * kSecond);
  for (std::uint64_t i = 0; i < 300; ++i) ASSERT_EQ(world.get_now(NodeId{1}, name_of(i))->entry, nullptr) << i;
}

// A node with a file remembers removals that another one has just forgotten, and a third one does not come back for long.
TEST(KvCore, RestartWhileAnotherNodeIsAway_AllBecomesEqual) {
  World world(1, 3);
  world.run(kSecond);
  for (std::uint64_t i = 0; i < 1500; ++i) {
    ASSERT_TRUE(world.put_now(NodeId{1}, name_of(i), text("v"), {.acks = 3}));
    ASSERT_TRUE(world.put_now(NodeId{1}, name_of(i), {}, {.acks = 3}));
    world.run(200 * kMillisecond);
  }
  const std::vector<SharedEntry> file = world.file_of(NodeId{2});
  world.stop(NodeId{3});
  world.wipe(NodeId{2}, file);
  world.run(300 * kSecond);
  const Store& one = world.core(NodeId{1}).store();
  const Store& other = world.core(NodeId{2}).store();
  EXPECT_EQ(one.count(), other.count());
  std::size_t differ = 0;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) differ += one.digest(slot, 0) != other.digest(slot, 0) ? 1 : 0;
  EXPECT_EQ(differ, 0U);
}

// The time to live is that of the value: nobody needs the removal for so long.
TEST(KvCore, RemovalWithATimeToLive_IsForgottenLikeAnyOther) {
  World world(1, 1);
  world.run(kSecond);
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", text("v")));
  ASSERT_TRUE(world.put_now(NodeId{1}, "a", {}, {.ttl_ms = 86'400'000}));
  world.run(300 * kSecond);
  EXPECT_EQ(world.core(NodeId{1}).store().count(), 0U);
}

// The versions of siblings that were replaced come first; the one that is left is behind them.
TEST(KvCore, SiblingBehindManyRemovedOnes_IsFound) {
  World world(1, 3);
  world.run(kSecond);
  const std::string siblings = siblings_of("a");
  for (std::uint64_t i = 0; i < 2500; ++i) ASSERT_TRUE(world.put_now(NodeId{1}, siblings + name_of(i), {}));
  ASSERT_TRUE(world.put_now(NodeId{1}, siblings + "z", text("v")));
  std::optional<base::Result<Outcome>> answer;
  world.core(NodeId{1}).scan(siblings, "", kScanMax, [&](base::Result<Outcome> result) { answer = std::move(result); });
  world.run(kSecond);
  ASSERT_TRUE(answer && *answer);
  ASSERT_EQ((*answer)->rows.size(), 1U);
  EXPECT_EQ((*answer)->rows[0]->value, text("v"));
}

// A file that takes nothing for a while: old values of a key that changes all the time are not kept for it.
TEST(KvStore, ChangesForASlowFile_HaveNoMoreMemoryThanTheStore) {
  Store store(1 << 20);
  store.keep_changes(false);
  std::weak_ptr<const Entry> first;
  for (std::uint64_t i = 1; i < 100; ++i) {
    auto entry = std::make_shared<Entry>();
    entry->key = "a";
    entry->value = std::string(100'000, 'v');
    entry->version = {i, NodeId{1}};
    if (i == 1) first = entry;
    ASSERT_EQ(store.put(0, std::move(entry)), Taken::kStored);
  }
  EXPECT_TRUE(first.expired());
  const Changes changes = store.take_changes();
  EXPECT_TRUE(changes.afresh);
  EXPECT_EQ(changes.list.size(), 1U);
}

// Its last entry went while nothing could be written: the file must not keep it.
TEST(KvStore, EmptyStoreAfterLostChanges_StillHasToBeWritten) {
  Store store(1 << 20);
  store.keep_changes(true);
  EXPECT_GT(store.changes(), 0U);
  EXPECT_TRUE(store.take_changes().afresh);
  EXPECT_EQ(store.changes(), 0U);
}

// Everything at once. A node loses its memory, or the members change, only when all nodes are whole: that is what the store promises to survive.
// With r = 1 neither happens: where no whole node can be reached, such a read takes what there is.
void random_run(std::uint64_t seed) {
  World world(seed, 3 + seed % 3);
  base::Random& random = world.random;
  const Options quorums[] = {kMajority, {.copies = 3, .acks = 3, .reads = 1}};
  const Options options = quorums[seed % 2];
  std::uint64_t next_node = world.nodes().size() + 1;
  ASSERT_GE(world.run_until([&] { return world.all_whole(); }, 5 * kSecond), 0);
  for (int round = 0; round < 60; ++round) {
    world.faults = {random.below(20), random.below(20), random.between(1, 40) * kMillisecond};
    const auto any = [&] { return world.nodes()[random.below(world.nodes().size())]; };
    const bool quiet = options.reads > 1 && world.all_whole();
    switch (random.below(8)) {
      case 0:
        world.heal();
        break;
      case 1: {
        const NodeId one = any();
        for (const NodeId other : world.nodes())
          if (other != one) world.cut(one, other);
        break;
      }
      case 2: {
        const NodeId one = any();
        const NodeId other = any();
        if (one != other) world.cut(one, other);
        break;
      }
      case 3:
        if (quiet) world.wipe(any());
        break;
      case 4:
        world.turn_clock(any(), random.between(-100, 100) * kSecond);
        break;
      case 5: {
        if (!quiet) break;
        std::vector<NodeId> members = world.nodes();
        if (members.size() > 3 && random.chance(1, 2)) {
          members.erase(members.begin() + static_cast<std::ptrdiff_t>(random.below(members.size())));
        } else if (members.size() < 7) {
          members.emplace_back(next_node++);
          world.start(members.back());
        }
        std::vector<Share> shares;
        for (const NodeId member : members) shares.push_back({member});
        world.set_members(shares);
        world.run(400 * kMillisecond);
        for (const NodeId node : world.nodes())
          if (std::find(members.begin(), members.end(), node) == members.end()) world.stop(node);
        break;
      }
      case 6: {  // a node with a file may start again at any time
        if (options.reads == 1) break;
        const NodeId one = any();
        world.wipe(one, world.file_of(one));
        break;
      }
      default:
        break;
    }
    for (int i = 0; i < 200; ++i) {
      const std::string key = name_of(random.below(50));
      if (random.chance(1, 2)) {
        world.get(any(), key, options);
      } else {
        world.put(any(), key, random.chance(1, 5) ? std::optional<base::Value>() : base::Value(std::int64_t{i}),
                  options);
      }
      if (random.chance(1, 2)) world.run(random.between(1, 20) * kMillisecond);
    }
    if (random.chance(1, 3)) world.run(3 * kSecond);
    ASSERT_EQ(all_complaints(world), "") << "seed " << seed << " round " << round;
  }
  world.heal();
  world.faults = {};
  ASSERT_GE(world.run_until([&] { return world.all_whole() && world.converged(); }, 60 * kSecond), 0)
      << "seed " << seed;
  for (std::uint64_t i = 0; i < 50; ++i) world.get(world.nodes()[i % 3], name_of(i), options);
  world.run(kSecond);
  ASSERT_EQ(all_complaints(world), "") << "seed " << seed;
  ASSERT_GT(world.answered, 1000U) << "seed " << seed;
}

TEST(KvCore, RandomFaults_NoAcknowledgedWriteIsLostAndAllBecomesEqual) {
  std::uint64_t first = 1;
  std::uint64_t last = test_support::scaled(20U, 1U);
  if (const char* one = std::getenv("HQL_KV_SEED")) first = last = std::stoull(one);
  for (std::uint64_t seed = first; seed <= last && !HasFatalFailure(); ++seed) random_run(seed);
}

}  // namespace
}  // namespace kv::test
