// What a node concludes from its status and the vitals of the others: duties, the heartbeat, protection, addresses.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "server/backup/duty.h"
#include "server/cluster/backup_watch.h"
#include "server/cluster/blank_guard.h"
#include "server/join/address_book.h"

namespace server {
namespace {

using base::NodeId;
using Words = std::map<NodeId, std::string>;

constexpr NodeId kOne{1};
constexpr NodeId kTwo{2};
constexpr NodeId kThree{3};

// Node 2 leads.
node::NodeStatus status_of(NodeId self) {
  node::NodeStatus status;
  status.node_id = self;
  status.leader_id = kTwo;
  status.role = self == kTwo ? "leader" : "follower";
  status.complete = true;
  for (const NodeId id : {kOne, kTwo, kThree}) status.members.push_back({id, {}, "voter", "", "", true, {}});
  return status;
}

TEST(Duty, OfThoseWhoCan_ExactlyOneHasIt) {
  for (unsigned able = 1; able < 8; ++able) {
    Words words;
    for (const NodeId id : {kOne, kTwo, kThree})
      words[id] = (able >> (id.value - 1) & 1) != 0 ? R"({"healthy":true,"duties":["s3"]})" : R"({"duties":[]})";
    std::vector<NodeId> chosen;
    for (const auto& [id, word] : words)
      if (backup::lists_duty("s3", word) && backup::has_duty("s3", status_of(id), words).value()) chosen.push_back(id);
    EXPECT_EQ(chosen, std::vector{(able & 2) != 0 ? kTwo : (able & 1) != 0 ? kOne : kThree}) << able;
  }
}

TEST(Duty, PassesOverASickNode_AndWaitsForASilentOne) {
  const std::string unable = R"({"duties":[]})";
  const auto third_has = [](const Words& words) { return backup::has_duty("s3", status_of(kThree), words); };
  EXPECT_EQ(third_has({{kOne, R"({"healthy":false,"duties":["s3"]})"}, {kTwo, unable}}), true);
  EXPECT_EQ(third_has({{kOne, ""}, {kTwo, unable}}), std::nullopt);
  EXPECT_EQ(third_has({{kOne, unable}}), std::nullopt);
  EXPECT_EQ(third_has({{kTwo, R"({"has_backup":true})"}}), false);  // a leader of release 0.5
  EXPECT_EQ(third_has({{kOne, "[7"}, {kTwo, R"({"duties":7})"}}), true);
}

TEST(Heartbeat, NeedsEveryMemberAndACurrentBackup) {
  http::Readings readings;
  readings.status = status_of(kTwo);
  const std::string healthy = R"({"healthy":true})";
  const Words well = {{kOne, healthy}, {kThree, R"({"healthy":true,"backup_current":true})"}};
  EXPECT_TRUE(is_all_well(readings, {{"slow_disk", kOne, ""}}, well));
  EXPECT_FALSE(is_all_well(readings, {{"backup_fails", kOne, ""}}, well));
  EXPECT_FALSE(is_all_well(readings, {{http::kBackupBehind, kOne, ""}}, well));
  EXPECT_FALSE(is_all_well(readings, {}, {{kOne, healthy}, {kThree, healthy}}));
  EXPECT_FALSE(is_all_well(readings, {}, {{kThree, well.at(kThree)}}));
  readings.status.members[0].reachable = false;
  EXPECT_FALSE(is_all_well(readings, {}, well));
}

TEST(BlankNode, ServesOnlyWithWhatAllOthersHave) {
  using Kind = http::Closure::Kind;
  node::Config config;
  config.listen_addr_api = "127.0.0.1:1";
  config.backup_continuous = true;
  const auto judge = [&config](const char* first, const char* second, bool has_settings = true) {
    const auto word = [](const char* text) {
      return *text != 0 ? std::string(R"({"protections":{)") + text + "}}" : "";
    };
    return judge_blank_node(config, status_of(kThree), {{kOne, word(first)}, {kTwo, word(second)}}, has_settings);
  };
  const char* const login = R"("login":true)";
  const char* const open = R"("login":false)";
  EXPECT_EQ(judge(login, login).closure.kind, Kind::kClosed);
  EXPECT_EQ(judge(R"("api_tls":true)", R"("api_tls":true)").closure.kind, Kind::kClosed);
  EXPECT_EQ(judge(open, "").closure.kind, Kind::kPending);
  EXPECT_EQ(judge(open, open, false).closure.kind, Kind::kPending);
  EXPECT_TRUE(judge(login, open).is_over);
  const BlankVerdict without_key = judge(R"("enc_keys":true)", open);
  EXPECT_TRUE(without_key.holds_backups && !without_key.is_over && without_key.closure.kind == Kind::kOpen);
  config.secret_api = "a password";
  EXPECT_TRUE(judge(login, login).is_over);
}

TEST(Addresses, FollowTheMembers_ButOutliveAForcedReconfiguration) {
  using Set = std::set<std::string>;
  const MemberAddresses both = {{kTwo, "b:1"}, {kThree, "c:1"}};
  EXPECT_EQ(next_addresses({"b:1", "c:1"}, both, {{kTwo, "moved:1"}}, false), Set{"moved:1"});
  EXPECT_EQ(next_addresses({"b:1", "c:1"}, both, {}, true), (Set{"b:1", "c:1"}));
  EXPECT_EQ(next_addresses({"b:1", "c:1"}, {}, {{kTwo, "d:1"}, {kThree, "e:1"}}, true), (Set{"d:1", "e:1"}));
}

}  // namespace
}  // namespace server
