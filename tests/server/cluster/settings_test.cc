// The settings and the tokens of a cluster, without a node (server/cluster/settings.h, server/join/).
#include "server/cluster/settings.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "server/join/token_keeper.h"

namespace server {
namespace {

using base::Json;

constexpr char kPassword[] = "0123456789abcdef-password";

TEST(Settings, Sealed_OpenOnlyWholeAndWithTheirSecret) {
  const Json values = {{"secret_api", kPassword}};
  const std::uint64_t version = next_settings_version(next_settings_version(0));
  const std::string sealed = seal_settings(values, version, "raft").value();
  EXPECT_EQ(version >> 32, 2U);
  EXPECT_EQ(sealed_version(sealed), version);
  EXPECT_EQ(sealed.find(kPassword), std::string::npos);
  EXPECT_TRUE(open_settings(sealed, "raft").value() == values);
  EXPECT_FALSE(open_settings(sealed, "another"));
  for (std::size_t at = 0; at < sealed.size(); ++at) {
    std::string damaged = sealed;
    damaged[at] ^= 1;
    EXPECT_FALSE(open_settings(damaged, "raft")) << at;
    EXPECT_FALSE(open_settings(sealed.substr(0, at), "raft")) << at;
  }
}

// Logs and backups keep this form.
TEST(Settings, SealedByThisRelease_OpenInEveryLaterOne) {
  const std::string hex =
      "0700000001000000000102030405060708090a0b0c0d0e0f1011121314151617"
      "ea7302ee95870062942dde8f7f0f848f148ce8a1dbe2a46a71074ebcf78b2a3400";
  std::string sealed;
  for (std::size_t at = 0; at < hex.size(); at += 2)
    sealed += static_cast<char>(std::stoi(hex.substr(at, 2), nullptr, 16));
  EXPECT_EQ(sealed_version(sealed), 0x100000007U);
  EXPECT_EQ(open_settings(sealed, "raft").value().dump(), R"({"s3_bucket":"b"})");
}

TEST(Settings, WrongChange_IsRefusedWithoutItsSecret) {
  const std::pair<Json, const char*> wrong[] = {{{{"backup_cronn", "x"}}, "did you mean \"backup_cron\""},
                                                {{{"data_dir", "/x"}}, "no setting of the cluster"},
                                                {{{"backup_restore", "latest"}}, "no setting of the cluster"},
                                                {{{"backup_cron", "often"}}, "backup_cron"},
                                                {{{"backup_dir", "here"}}, "absolute"},
                                                {{{"s3_url", "http://127.0.0.1:1"}}, "s3_bucket"},
                                                {{{"s3_secret", "$SECRET"}}, "no variable"},
                                                {{{"enc_keys", "hidden"}}, "enc_keys"},
                                                {{{"api_users", "hidden"}}, "api_users"},
                                                {{{"heartbeat_url", "hidden"}}, "http://"},
                                                {{{"secret_api", "hidden"}}, "secret_api"},
                                                {{{"secret_api", nullptr}}, "cannot be removed"},
                                                {{{"webhook_secret", std::string(600 << 10, 'x')}}, "512 KiB"}};
  for (const auto& [changes, why] : wrong) {
    const auto changed = changed_settings({{"secret_api", kPassword}}, changes);
    ASSERT_FALSE(changed) << why;
    EXPECT_NE(changed.error().message.find(why), std::string::npos) << changed.error().message;
    EXPECT_EQ(changed.error().message.find("hidden"), std::string::npos) << changed.error().message;
  }
}

TEST(Settings, ActiveBackupKey_LeavesOnlyAfterAnotherIsActive) {
  const std::string old_key = "old/" + std::string(43, 'A') + "=";
  const std::string new_key = "new/" + std::string(42, 'B') + "A=";
  const Json before = {{"enc_keys", old_key}};
  EXPECT_FALSE(changed_settings(before, {{"enc_keys", new_key}}));
  EXPECT_FALSE(changed_settings(before, {{"enc_keys", nullptr}}));
  const Json both = changed_settings(before, {{"enc_keys", {old_key, new_key}}, {"enc_key_active", "new"}}).value();
  EXPECT_TRUE(changed_settings(both, {{"enc_keys", new_key}}));
}

TEST(Settings, Saved_LeaveTheKeysOfATokenAlone) {
  Json saved = {{"secret_raft", "r"}, {"secret_api", "a"}};
  save_settings(saved, {{"backup_cron", "c"}, {"s3_key", "k"}}, 1);
  save_settings(saved, {{"s3_key", "l"}}, 2);
  EXPECT_EQ(settings_in(saved).dump(), R"({"s3_key":"l"})");
  EXPECT_TRUE(saved["secret_raft"] == "r" && saved["secret_api"] == "a" && !saved.contains("backup_cron"));
}

TEST(Tokens, StaleRecord_RevivesNothing) {
  const TokenRecord issued{1, kNeverExpires, base::NodeId{2}};
  TokenRecords cluster = merge_tokens({}, {{1, issued}}, "first", 0);
  cluster[1].used_at = "a:1";
  TokenRecord revoked = issued;
  revoked.is_revoked = true;
  cluster = merge_tokens(merge_tokens(cluster, {{1, revoked}}, "first", 0), {{1, issued}}, "rotated", 0);
  EXPECT_TRUE(cluster[1].is_revoked);
  EXPECT_EQ(cluster[1].used_at, "a:1");
  EXPECT_EQ(cluster[1].secret_id, "first");
  EXPECT_EQ(to_json(cluster[1])["expires"].get<int>(), 0);  // all that release 0.5 reads
}

TEST(Tokens, Expired_AreForgottenAfterADay) {
  constexpr base::Micros kHour = 3600 * base::kSecond;
  const TokenRecords own = {{1, {1, kHour, {}}}, {2, {2, kNeverExpires, {}}}};
  EXPECT_EQ(merge_tokens({}, own, "s", 24 * kHour).size(), 2U);
  EXPECT_EQ(merge_tokens(own, own, "s", 26 * kHour).size(), 1U);
}

TEST(Tokens, InsideACommand_AreFound) {
  const std::string token = "hql1.0000002a.0123456789abcdef.00112233445566778899aabbccddeeff@a:1,[fd00::1]:2";
  for (const std::string& text : {"T='" + token + "' hiqlite run", "use " + token + ".", token + "\n" + token})
    EXPECT_EQ(to_string(parse_token(text).value()), token);
  EXPECT_FALSE(parse_token(token + " " + token + "3"));
  EXPECT_FALSE(parse_token(token + ",b"));
}

}  // namespace
}  // namespace server
