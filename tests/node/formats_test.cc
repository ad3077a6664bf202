// Whole nodes that understand different formats (node/cluster/formats.h), and what a node does with an entry or a frame that it does not know.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "cache/command.h"
#include "node/apply/ledger.h"
#include "node/cluster/hello.h"
#include "raft/message.h"
#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

constexpr base::Format kOld = base::kFormatBase;
constexpr base::Format kNew = base::kFormatBase + 1;
constexpr base::Format kNewer = base::kFormatBase + 2;
constexpr NodeId kFour{4};

bool contains(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

struct MixedFormats : ::testing::Test {
  MixedFormats() : cluster({.seed = 11, .spares = 1, .wal_size = 64 << 10, .log_keep = 4 << 10}) {}
  void SetUp() override {
    for (const NodeId id : cluster.ids()) cluster.install(id, kOld);
    make_healthy(cluster);
  }
  void restart(NodeId id, base::Format format, Cluster::Stop how = Cluster::Stop::kKill) {
    cluster.stop(id, how);
    cluster.install(id, format);
    cluster.start(id);
  }
  void write() {
    ASSERT_TRUE(cluster.run_until([&] { return static_cast<bool>(cluster.leader()); }, 30 * kSecond)) << cluster.dump();
    const auto op = cluster.write(cluster.leader(), 10 * kSecond);
    settle(cluster);
    EXPECT_EQ(cluster.op(op), OpState::kAcked) << cluster.dump();
  }
  // The nodes that run use this format, also some seconds later.
  void expect_format(base::Format format) {
    cluster.run_for(8 * kSecond);
    for (const NodeId id : cluster.ids()) {
      if (!cluster.up(id)) continue;
      EXPECT_EQ(cluster.node(id)->status().cluster_format, format) << cluster.dump();
    }
    write();
  }
  void upgrade_all() {
    for (const NodeId id : cluster.ids()) {
      restart(id, kNew);
      make_healthy(cluster);
    }
    expect_format(kNew);
  }
  base::Format seen_by_one(NodeId id) {
    for (const node::MemberStatus& member : cluster.node(kOne)->status().members)
      if (member.id == id) return member.format;
    ADD_FAILURE() << "node " << id.value << " is no member";
    return 0;
  }
  bool has_event(NodeId id, const std::string& text) {
    const auto events = cluster.node(id)->events(0);
    return std::any_of(events.begin(), events.end(), [&](const auto& event) { return contains(event.text, text); });
  }
  NodeId follower() { return cluster.leader() == kThree ? kTwo : kThree; }
  // As if the leader had sent it.
  void deliver(NodeId to, base::SharedBytes frame) {
    cluster.scheduler().lane(to, "loop").post([this, to, from = cluster.leader(), frame = std::move(frame)] {
      cluster.node(to)->on_frame(from, base::Channel::kData, *frame);
    });
    cluster.run_for(kSecond);
  }
  Cluster cluster;
};

TEST_F(MixedFormats, RollingUpgrade_RaisesTheFormatAfterTheLastMember) {
  restart(kOne, kNewer);
  expect_format(kOld);
  restart(kTwo, kNew);
  expect_format(kOld);
  EXPECT_EQ(cluster.node(kOne)->status().format, kNewer);
  EXPECT_EQ(seen_by_one(kTwo), kNew);
  EXPECT_EQ(seen_by_one(kThree), kOld);
  restart(kTwo, kOld);  // until the format rises, a node may go back
  restart(kThree, kNewer);
  expect_format(kOld);
  restart(kTwo, kNew);
  expect_format(kNew);
  restart(kTwo, kNewer);
  expect_format(kNewer);
  check(cluster);
}

TEST_F(MixedFormats, MemberThatIsDown_HoldsTheFormatBack) {
  restart(kThree, kNew);
  restart(kTwo, kNew);
  expect_format(kOld);
  cluster.stop(kThree, Cluster::Stop::kKill);  // it has announced the new format, and may come back with any
  restart(kOne, kNew);
  expect_format(kOld);
  EXPECT_EQ(seen_by_one(kThree), 0);
  cluster.start(kThree);
  expect_format(kNew);
}

TEST_F(MixedFormats, OldLearner_HoldsTheFormatBack_UntilItIsRemoved) {
  cluster.use(kFour, cluster.ids());
  cluster.install(kFour, kOld);
  cluster.start(kFour);
  cluster.change_member(kOne, {node::MemberAct::kAdd, kFour, cluster.address(kFour), "", true}, 20 * kSecond);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.member_changes() == 1; }, 30 * kSecond)) << cluster.dump();
  for (const NodeId id : {kOne, kTwo, kThree}) restart(id, kNew);
  expect_format(kOld);
  cluster.change_member(kOne, {node::MemberAct::kRemove, kFour, "", ""}, 20 * kSecond);
  cluster.retire(kFour);
  expect_format(kNew);
}

TEST_F(MixedFormats, Downgrade_AfterTheFormatRose_DoesNotStartAndKeepsItsData) {
  upgrade_all();
  const base::Member before = cluster.node(kTwo)->self();
  restart(kTwo, kOld, Cluster::Stop::kPowerCut);
  expect_format(kNew);
  EXPECT_FALSE(cluster.up(kTwo));
  EXPECT_TRUE(contains(cluster.start_error(kTwo), "HQL_NEWER_FORMAT")) << cluster.start_error(kTwo);
  cluster.install(kTwo, kNew);
  make_healthy(cluster);
  EXPECT_EQ(cluster.node(kTwo)->self(), before);
  check(cluster);
}

TEST_F(MixedFormats, EmptyOldNode_IsRefused_AndJoinsByASnapshotAfterItsUpgrade) {
  upgrade_all();
  const base::Index raised = cluster.node(kOne)->raft_status().configuration_index;
  const auto members = cluster.node(kOne)->raft_status().configuration;
  restart(kThree, kOld, Cluster::Stop::kWipe);
  const auto compacted = [&](NodeId id) { return cluster.node(id)->raft_status().floor.index > raised; };
  for (int round = 0; round < 30 && !(compacted(kOne) && compacted(kTwo)); ++round) {
    for (int i = 0; i < 30; ++i) cluster.write(kOne, 10 * kSecond);
    settle(cluster);
    cluster.run_for(2 * kSecond);
  }
  ASSERT_TRUE(compacted(kOne) && compacted(kTwo)) << cluster.dump();
  cluster.run_for(10 * kSecond);
  const node::NodeStatus refused = cluster.node(kThree)->status();
  EXPECT_EQ(refused.state, "waiting_for_nodes");
  EXPECT_TRUE(contains(refused.last_error, "understands formats up to 2, and the cluster uses format 3; upgrade"))
      << refused.last_error;
  EXPECT_EQ(cluster.node(kOne)->raft_status().configuration, members);
  restart(kThree, kNew);
  make_healthy(cluster);
  expect_format(kNew);
  EXPECT_TRUE(has_event(kThree, "snapshot installed")) << cluster.dump();
  check(cluster);
  restart(kThree, kOld);
  cluster.run_for(kSecond);
  EXPECT_TRUE(contains(cluster.start_error(kThree), "HQL_NEWER_FORMAT")) << cluster.start_error(kThree);
}

TEST_F(MixedFormats, OldNodeThatWaitsOutside_IsDisconnectedWhenTheFormatRises) {
  cluster.use(kFour, cluster.ids());
  cluster.install(kFour, kOld);
  cluster.start(kFour);
  restart(kOne, kNew);
  restart(kTwo, kNew);
  cluster.run_for(10 * kSecond);
  restart(kThree, kNew);
  cluster.run_for(15 * kSecond);
  EXPECT_EQ(cluster.node(kOne)->status().cluster_format, kNew);
  EXPECT_TRUE(has_event(kOne, "understands formats up to 2")) << cluster.dump();
  EXPECT_TRUE(contains(cluster.node(kFour)->status().last_error, "the cluster uses format 3")) << cluster.dump();
}

TEST_F(MixedFormats, FormatMax_OfOneMember_KeepsTheWayBackOpen) {
  cluster.hold_format(kTwo, kOld);
  for (const NodeId id : cluster.ids()) restart(id, kNew);
  expect_format(kOld);
  for (const NodeId leader : cluster.ids()) {
    cluster.node(leader)->transfer_leader(leader, cluster.node(leader)->now() + 5 * kSecond, [](const auto&) {});
    expect_format(kOld);
    EXPECT_EQ(cluster.leader(), leader);
  }
  restart(kThree, kOld);
  make_healthy(cluster);
  restart(kThree, kNew);
  cluster.hold_format(kTwo, kNew);
  restart(kTwo, kNew);
  expect_format(kNew);
  check(cluster);
}

TEST_F(MixedFormats, FormatMax_ThatComesTooLate_IsReportedAndKeepsNoNodeOut) {
  upgrade_all();
  cluster.hold_format(kThree, kOld);
  for (const auto how : {Cluster::Stop::kKill, Cluster::Stop::kWipe}) {
    restart(kThree, kNew, how);
    make_healthy(cluster);
    expect_format(kNew);
    EXPECT_TRUE(has_event(kThree, "format_max = 2 has no effect")) << cluster.dump();
  }
  check(cluster);
}

TEST_F(MixedFormats, Takeover_KeepsTheFormat) {
  upgrade_all();
  cluster.stop(kTwo, Cluster::Stop::kKill);
  cluster.stop(kThree, Cluster::Stop::kKill);
  cluster.run_for(15 * kSecond);
  cluster.scheduler().lane(kOne, "loop").post([this] {
    cluster.node(kOne)->force_bootstrap(node::Force::kDo, [](const auto& done) { EXPECT_TRUE(done); });
  });
  const auto configuration = [&] { return cluster.node(kOne)->raft_status().configuration; };
  ASSERT_TRUE(cluster.run_until([&] { return configuration().voters.size() == 1; }, 30 * kSecond)) << cluster.dump();
  EXPECT_EQ(configuration().format, kNew);
}

TEST_F(MixedFormats, CommittedEntryOfAnUnknownType_StopsTheNodeBeforeIt) {
  write();
  check(cluster);
  cluster.run_for(kSecond);  // the status is as of the last tick
  const NodeId id = follower();
  const raft::Status before = cluster.node(id)->raft_status();
  const base::Index index = before.last.index.next();
  const base::Entry entry{
      {before.term, index}, base::EntryKind::kData, base::share(base::Bytes(8, std::byte{0x55})), 1000 * kSecond};
  const raft::Message append{before.leader, cluster.node(id)->self(), before.term,
                             raft::AppendRequest{before.last, index, 0, {entry}}};
  deliver(id, node::make_frame(node::FrameKind::kRaft, cluster.node(id)->status().cluster_id, raft::encode(append)));
  const node::NodeStatus status = cluster.node(id)->status();
  const std::string expected = "HQL_NEWER_FORMAT: log entry " + std::to_string(index.value) + " has type 85";
  EXPECT_EQ(status.state, "poisoned");
  EXPECT_LT(status.applied_index, index);
  EXPECT_TRUE(contains(status.last_error, expected)) << status.last_error;
  restart(id, kOld);
  cluster.run_for(kSecond);
  EXPECT_TRUE(contains(cluster.start_error(id), expected)) << cluster.start_error(id);
}

TEST_F(MixedFormats, TransactionWithAnUnknownCommand_IsNotAppended) {
  sim::Besides besides;
  besides.joined = [](std::uint64_t) {
    base::Writer joined;
    joined.varint(0);
    joined.varint(1);
    joined.blob(base::Bytes{std::byte{0x7f}});
    return joined.take();
  };
  base::Error error;
  besides.done = [&](OpState, const base::Error& why) { error = why; };
  write();
  const auto op = cluster.local_write(follower(), 10 * kSecond, 1, besides);
  settle(cluster);
  EXPECT_EQ(cluster.op(op), OpState::kRefused) << cluster.dump();
  EXPECT_EQ(error.code, base::Code::kNewerFormat) << error.message;
  write();
  check(cluster);
}

TEST_F(MixedFormats, UnknownOrUnreadableFrame_IsReported) {
  const NodeId id = follower();
  const std::uint64_t cluster_id = cluster.node(id)->status().cluster_id;
  deliver(id, node::make_frame(static_cast<node::FrameKind>(99), cluster_id, {}));
  EXPECT_TRUE(has_event(id, "is disconnected: unknown frame of version 1 and kind 99")) << cluster.dump();
  cluster.run_for(5 * kSecond);
  ASSERT_NE(cluster.leader(), id);
  deliver(id, node::make_frame(node::FrameKind::kLease, cluster_id, base::Bytes{std::byte{99}}));
  EXPECT_TRUE(has_event(id, "is disconnected: its frame of kind 11 cannot be read")) << cluster.dump();
}

TEST(KnownEntries, NewerVersionOrCommand_IsNewerFormat) {
  const auto known = [](base::Bytes payload) {
    return node::check_known({{base::Term{1}, base::Index{2}}, base::EntryKind::kData, base::share(std::move(payload))})
        .has_value();
  };
  base::Bytes drop = pages::encode(pages::DropDatabase{base::DatabaseId{1}, "a.db", {}});
  EXPECT_TRUE(known(drop));
  drop[1] = std::byte{kNew};
  EXPECT_FALSE(known(drop));
  base::Bytes batch = cache::encode(std::vector<cache::Request>{{{}, cache::CounterAdd{"n", 1}}});
  EXPECT_TRUE(known(batch));
  batch[2 + 24] = std::byte{0x7f};  // the type of the command, after the count and the origin
  EXPECT_FALSE(known(batch));
}

// The text is that of the release with format 2, which knows nothing of formats.
TEST(Hello, RefusalByAnEarlierRelease_IsExplained) {
  const std::string refusal = "node 2: refused by the peer: the peer speaks node protocol 3, this node 1";
  EXPECT_TRUE(contains(node::explain_refusal(refusal), "upgrade that node"));
  EXPECT_EQ(node::explain_refusal("id in use"), "id in use");
}

}  // namespace
}  // namespace node_test
