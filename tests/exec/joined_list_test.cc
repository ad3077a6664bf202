// The list of what a transaction carries (exec/joined_list.h), with the savepoints that SQLite reports.
#include "exec/joined_list.h"

#include <gtest/gtest.h>

#include <string>

namespace exec {
namespace {

void notify(JoinedList& list, const std::string& topic) {
  EXPECT_TRUE(list.add(cache::Notify{topic, std::int64_t{1}}));
}
std::string topics(const JoinedList& list) {
  std::string all;
  for (const cache::Fence& fence : list.joined().fences) all += "[" + fence.key + "]";
  for (const cache::Command& command : list.joined().commands) all += std::get<cache::Notify>(command).topic;
  return all;
}

TEST(JoinedList, Savepoints_UndoWhatCameSince) {
  JoinedList list;
  notify(list, "a");
  list.savepoint(0);
  notify(list, "b");
  EXPECT_TRUE(list.add(cache::Fence{"job", 7}));
  list.savepoint(1);
  notify(list, "c");
  list.roll_back_to(1);
  EXPECT_EQ(topics(list), "[job]ab");
  notify(list, "d");
  list.roll_back_to(1);  // it stays open
  EXPECT_EQ(topics(list), "[job]ab");
  list.release(1);
  notify(list, "e");
  list.roll_back_to(0);
  EXPECT_EQ(topics(list), "a");
  list.roll_back_to(-1);
  EXPECT_TRUE(list.joined().empty());
}

TEST(JoinedList, ReleasedSavepoint_BelongsToTheOneAround) {
  JoinedList list;
  list.savepoint(0);
  notify(list, "a");
  list.savepoint(1);
  notify(list, "b");
  list.release(1);
  EXPECT_EQ(topics(list), "ab");
  list.savepoint(1);  // the next one of this number begins here
  notify(list, "c");
  list.roll_back_to(1);
  EXPECT_EQ(topics(list), "ab");
  list.release(0);
  EXPECT_EQ(topics(list), "ab");
}

// SQLite reports only the innermost of the savepoints that were open when the table was first written.
TEST(JoinedList, FirstUsedInsideSavepoints_OuterOnesUndoAllOfIt) {
  JoinedList list;
  list.savepoint(2);
  notify(list, "a");
  list.roll_back_to(1);
  EXPECT_TRUE(list.joined().empty());
  notify(list, "b");
  list.roll_back_to(0);
  EXPECT_TRUE(list.joined().empty());
}

TEST(JoinedList, BeyondTheLimit_IsRefusedAndWhatIsThereFits) {
  JoinedList list;
  const cache::Notify half{"t", std::string(cache::kJoinedBytesMax / 5, 'x')};
  list.savepoint(0);
  int taken = 0;
  base::Status added;
  while ((added = list.add(half))) ++taken;
  EXPECT_EQ(added.error().code, base::Code::kTooLarge);
  EXPECT_EQ(taken, 4);
  while ((added = list.add(cache::Fence{"a lock with a name", 1}))) ++taken;
  EXPECT_EQ(added.error().code, base::Code::kTooLarge);
  const base::Bytes bytes = cache::encode(list.joined());
  EXPECT_LE(bytes.size(), cache::kJoinedBytesMax);
  const auto decoded = cache::decode_joined(bytes);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(*decoded, list.joined());
  list.roll_back_to(0);
  EXPECT_TRUE(list.add(half)) << "its room came back";
}

// The log takes a transaction with such a list for damaged, and the commit would fail without a reason.
TEST(JoinedList, WhatTheLogWouldRefuse_IsRefusedHere) {
  JoinedList list;
  EXPECT_EQ(list.add(cache::Fence{"", 1}).error().code, base::Code::kArgument);
  EXPECT_EQ(list.add(cache::Fence{std::string(cache::kKeySizeMax + 1, 'k'), 1}).error().code, base::Code::kArgument);
  EXPECT_FALSE(list.add(cache::Notify{"", std::int64_t{1}}));
  EXPECT_TRUE(list.joined().empty());
}

}  // namespace
}  // namespace exec
