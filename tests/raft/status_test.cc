// What Core::status() tells the node.
#include <gtest/gtest.h>

#include "tests/raft/cluster.h"

namespace raft_test {
namespace {

// A forced reconfiguration waits by this count (node/cluster/takeover.cc).
TEST(Status, LeaderThatLosesItsQuorum_CountsTicksFromItsResignation) {
  const std::vector<Member> members = {parse_member("1"), parse_member("2"), parse_member("3")};
  Disk disk;
  disk.hard.term = Term{1};
  disk.floor = {Term{1}, Index{1}};
  disk.floor_configuration = voters_of(members);
  Cluster cluster;
  const raft::Options options;
  Node& node = cluster.add(members[0], options, disk);
  cluster.start(node);
  node.core->campaign();
  for (const bool pre_vote : {true, false}) {
    cluster.drain(node);
    node.core->step({members[1], members[0], Term{2}, raft::VoteReply{pre_vote, true, {}}});
  }
  cluster.drain(node);
  ASSERT_TRUE(node.core->is_leader());
  for (int tick = 0; tick < 1000 && node.core->is_leader(); ++tick) {
    node.core->tick(options.tick_micros);
    cluster.drain(node);
  }
  ASSERT_FALSE(node.core->is_leader());
  EXPECT_EQ(node.core->status().ticks_since_heartbeat, 0U);
}

}  // namespace
}  // namespace raft_test
