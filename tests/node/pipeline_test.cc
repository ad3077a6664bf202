// A vfs::Pipeline that the test drives by hand, with a simulated node as its gate. And its invariant check, which must fail on each wrong state.
#include "vfs/pipeline/pipeline.h"

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tests/node/whole_nodes.h"

namespace node_test {
namespace {

using vfs::Group;

constexpr std::uint32_t kPipelinePageSize = 512;

// Fills a new page. Its digest fits no database of the node, so the log makes it void.
vfs::Change change_of_page(pages::PageNo page, std::uint64_t digest_before) {
  const base::Bytes image(kPipelinePageSize, std::byte{1});
  vfs::Change change;
  change.tx.header.digest_before = digest_before;
  change.tx.header.size_after = page;
  change.tx.patches.push_back(pages::make_patch(page, {}, image));
  change.changed.push_back({page, 0, pages::page_hash(page, image)});
  return change;
}

class PipelineByHand : public testing::Test {
 protected:
  void SetUp() override {
    make_healthy(cluster_);
    cluster_.write(kOne, 5 * kSecond);
    settle(cluster_);
    check(cluster_);
    follower_ = cluster_.leader() == kOne ? kTwo : kOne;
    const auto enter = [this](const base::Task& task) {
      task();
      advance();
    };
    pipeline_.emplace(
        vfs::Pipeline::Parts{cluster_.image(follower_)->id(), sim::kDatabase, kPipelinePageSize,
                             cluster_.node(follower_), &cluster_.scheduler().lane(follower_, "loop"), enter},
        0);
    files_.published = cluster_.image(follower_)->status().applied;
    files_.page_count = 1;
  }
  void advance() {
    for (const base::Task& call : pipeline_->advance(files_)) call();
  }
  base::Micros deadline() { return cluster_.node(follower_)->now() + 5 * kSecond; }
  void ask(bool reserves = false) {
    tip_.reset();
    pipeline_->lock(this, {.mode = vfs::PipelineMode::kFull, .reserves = reserves, .deadline = deadline()}, files_,
                    [this](const base::Result<vfs::Tip>& tip) { tip_ = tip.value(); });
  }
  void take_turn(bool reserves = false) {
    ask(reserves);
    advance();
    ASSERT_TRUE(cluster_.run_until([this] { return tip_.has_value(); }, kSecond));
    pipeline_->check_invariants();
  }
  void join(base::Micros more_time = 0) {
    vfs::Change change = change_of_page(tip_->page_count + 1, tip_->digest);
    change.deadline = deadline() + more_time;
    pipeline_->join(
        this, std::move(change), files_, [](pages::PageNo) { return 0; },
        [this](const vfs::Commit& commit) {
          outcomes_.push_back(commit.outcome.kind);
          last_error_ = commit.outcome.error.message;
        });
  }
  // A third transaction has begun on the second group, and has read no page yet.
  void overtake_two_groups() {
    for (int group = 0; group < 2; ++group) {
      take_turn();
      join();
      advance();
    }
    take_turn();
    ASSERT_EQ(tip_->layers.size(), 2u);
    pipeline_->overtaken(base::make_error(base::Code::kLeaseLost, "overtaken"));
    advance();
    ASSERT_EQ(outcomes_.size(), 1u);
  }
  // R23: the third transaction must not read their pages.
  void expect_both_failed() {
    ASSERT_TRUE(cluster_.run_until([this] { return outcomes_.size() == 2; }, 10 * kSecond));
    ASSERT_EQ(outcomes_, std::vector(2, vfs::OutcomeKind::kNotApplied));
    for (const auto& layer : tip_->layers) {
      std::optional<bool> committed;
      pipeline_->watch(layer->group, [&committed](bool answer) { committed = answer; });
      advance();
      EXPECT_EQ(committed, false) << "group " << layer->group;
    }
  }

  Cluster cluster_{{.nodes = 3}};
  NodeId follower_;
  std::string last_error_;
  vfs::Pipeline::Files files_;
  std::optional<vfs::Pipeline> pipeline_;
  std::optional<vfs::Tip> tip_;
  std::vector<vfs::OutcomeKind> outcomes_;
};

TEST_F(PipelineByHand, SuccessorFailsBeforeTheEntryInFlightIsVoid_ItStaysFailed) {
  files_.published.index = files_.published.index.next();  // a parent that the log does not have
  ASSERT_NO_FATAL_FAILURE(overtake_two_groups());
  expect_both_failed();
}

// The entry in flight is absent in the next term, and cannot be proposed again.
TEST_F(PipelineByHand, SuccessorFailsBeforeTheEntryInFlightIsAbsent_ItStaysFailed) {
  ASSERT_NO_FATAL_FAILURE(overtake_two_groups());
  files_.published.index = files_.published.index.next();
  cluster_.stop(cluster_.leader(), Cluster::Stop::kKill);
  expect_both_failed();
  EXPECT_NE(last_error_.find("the write lease ended, and another transaction came first"), std::string::npos)
      << last_error_;
}

// The two commits that go on trying have the later deadlines. The first is in flight, and the second has an open group.
TEST_F(PipelineByHand, OrdinaryCommitBehindPersistentCommits_IsNotAppliedAtItsOwnDeadline) {
  take_turn();
  cluster_.network().partition({follower_}, {cluster_.leader(), NodeId{6 - follower_.value - cluster_.leader().value}});
  for (int persistent = 0; persistent < 2; ++persistent) {
    join(5 * cluster_.node(follower_)->commit_timeout());
    advance();
    take_turn();
  }
  const base::Micros own_deadline = deadline();
  join();
  advance();
  ASSERT_TRUE(cluster_.run_until([this] { return !outcomes_.empty(); }, 60 * kSecond));
  EXPECT_EQ(outcomes_, std::vector{vfs::OutcomeKind::kNotApplied}) << last_error_;
  EXPECT_LT(cluster_.node(follower_)->now(), own_deadline + kSecond);  // simulated time
}

TEST_F(PipelineByHand, Reservation_KeepsTheLeaseUntilItsTimeIsOver) {
  take_turn(true);
  const std::uint64_t other = cluster_.local_write(cluster_.leader(), 5 * kSecond);
  cluster_.run_for(vfs::kReservationMax - base::kMillisecond);
  EXPECT_EQ(pipeline_->write_lock().state(), vfs::WriteLock::State::kReserved);
  EXPECT_EQ(cluster_.op(other), OpState::kPending);
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.op(other) == OpState::kAcked; }, kSecond));
  EXPECT_TRUE(pipeline_->is_idle());
}

TEST_F(PipelineByHand, LeaseIsCalledBack_TheGroupWaitsForAFullWriterButNotForLong) {
  take_turn();
  cluster_.local_write(cluster_.leader(), 5 * kSecond);
  const base::DatabaseId db = cluster_.image(follower_)->id();
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(follower_)->lease_is_called_back(db); }, kSecond));
  join();
  take_turn();
  ASSERT_EQ(tip_->layers.size(), 1U);
  pages::TxHeader group;
  group.parent = files_.published;
  group.digest_after = tip_->digest;
  cluster_.run_for(base::Gathering::kTimeMax - 1);
  EXPECT_FALSE(pipeline_->is_own(group)) << "it is proposed";
  cluster_.run_for(2);
  EXPECT_TRUE(pipeline_->is_own(group));
}

// An owner that forgets advance() leaves these states.
TEST_F(PipelineByHand, AnswerIsNotDelivered_CheckFails) {
  pipeline_->watch(1, [](bool) {});
  EXPECT_DEATH(pipeline_->check_invariants(), "calls_.empty");
}

TEST_F(PipelineByHand, WaiterHasNoTimer_CheckFails) {
  ask();
  EXPECT_DEATH(pipeline_->check_invariants(), "has_waiters.. .. !timers_.empty");
}

TEST_F(PipelineByHand, LeaseIsKeptForNobody_CheckFails) {
  take_turn();
  pipeline_->unlock(this);
  EXPECT_DEATH(pipeline_->check_invariants(), "needs_lease");
}

TEST_F(PipelineByHand, GroupIsNeverProposed_CheckFails) {
  take_turn();
  cluster_.run_for(6 * kSecond);  // the timer of the request ends
  join();
  EXPECT_DEATH(pipeline_->check_invariants(), "kSent .. !timers_.empty");
}

// An entry in flight, and an open group of two transactions behind it.
std::deque<Group> two_groups() {
  std::deque<Group> groups;
  for (const std::uint64_t digest : {1U, 2U, 3U}) {
    vfs::Change change = change_of_page(2, digest);
    change.tx.header.page_size = kPipelinePageSize;
    if (groups.size() < 2) groups.emplace_back(digest, change, 0);
    EXPECT_TRUE(groups.back().add(change, digest + 1, {}));
  }
  groups[0].state = Group::State::kSent;
  groups[0].attempts = 1;
  return groups;
}

TEST(PipelineGroups, EachWrongState_CheckFails) {
  using Groups = std::deque<Group>;
  vfs::check_groups(two_groups());
  const struct {
    void (*spoil)(Groups&);
    const char* condition;
  } cases[] = {
      {[](Groups& groups) { groups[0].members.clear(); }, "members.empty"},
      {[](Groups& groups) { ++groups[1].header.digest_after; }, "digest == group.header.digest_after"},
      {[](Groups& groups) { groups[1].state = Group::State::kProposed; }, "attempts > 0"},
      {[](Groups& groups) { groups[1].of_executor = true; }, "needs_own_entry"},
      {[](Groups& groups) { groups[1].alone = true; }, "members.size.. == 1"},
      {[](Groups& groups) { groups[0].alone = true, groups[0].state = Group::State::kOpen; }, "group.state != "},
      {[](Groups& groups) { groups[1].layer = groups[0].layer; }, "before.number"},
      {[](Groups& groups) { groups[0].state = Group::State::kOpen; }, "before.state != "},
      {[](Groups& groups) { groups[0].alone = true; }, "!before.alone"},
      {[](Groups& groups) { ++groups[1].header.digest_before; }, "== group.header.digest_before"},
      {[](Groups& groups) { groups[1].attempts = 1; }, "attempts == 0"},
  };
  for (const auto& each : cases) {
    Groups groups = two_groups();
    each.spoil(groups);
    EXPECT_DEATH(vfs::check_groups(groups), each.condition);
  }
}

}  // namespace
}  // namespace node_test
