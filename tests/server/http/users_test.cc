// The users of the HTTP API without a socket: what the file may say, who may do what, and how much.
#include "server/http/auth/users.h"

#include <gtest/gtest.h>

#include <string>

#include "server/http/auth/account.h"

namespace http {
namespace {

// The file of rqlite's documentation, and our own keys.
constexpr char kFile[] = R"([
  {"username": "bob", "password": "secret1", "perms": ["all"]},
  {"username": "mary", "password": "secret2", "perms": ["query", "backup", "join"]},
  {"username": "*", "perms": ["status", "ready", "join-read-only"]},
  {"username": "reports", "password": "$argon2id$v=19$m=65536,t=2,p=1$c2FsdHNhbHQ$aGFzaA", "perms": ["all"], "read_only": true,
   "databases": ["app.db", "t_*"], "limits": {"requests_per_s": 100, "rows": 10}}])";

TEST(Users, FileOfRqlite_WithOurKeys_SaysWhoMayDoWhat) {
  const auto users = parse_users(kFile, "users.json");
  ASSERT_TRUE(users) << users.error().message;
  EXPECT_TRUE(users->at("bob").may(Permission::kLeaderOps));
  const User& mary = users->at("mary");
  EXPECT_TRUE(mary.may(Permission::kQuery) && mary.may(Permission::kBackup) && !mary.may(Permission::kExecute));
  EXPECT_TRUE(mary.reaches("anything"));
  const User& reports = users->at("reports");
  EXPECT_TRUE(reports.may(Permission::kQuery) && reports.may(Permission::kStatus));
  for (const Permission writes :
       {Permission::kAll, Permission::kExecute, Permission::kLoad, Permission::kRemove, Permission::kLeaderOps})
    EXPECT_FALSE(reports.may(writes)) << to_string(writes);
  EXPECT_TRUE(reports.reaches("app.db") && reports.reaches("t_1") && !reports.reaches("app.db2") &&
              !reports.reaches("at_1"));
  EXPECT_EQ(reports.limits.rows, 10u);
}

TEST(Users, Mistakes_AreNamedWithoutAPassword) {
  const std::string user = R"({"username":"bob","password":"hush hush")";
  for (const auto& [text, what] : std::initializer_list<std::pair<std::string, std::string>>{
           {"[" + user, "not valid JSON"},
           {user + "}", "array"},
           {"[" + user + R"(,"perms":["exec"]}])", "none of: all, execute"},
           {"[" + user + R"(,"read_olny":true}])", "unknown key \"read_olny\""},
           {"[" + user + R"(,"read_only":1}])", "true or false"},
           {"[" + user + R"(,"databases":[]}])", "list of names"},
           {"[" + user + R"(,"limits":{"row":1}}])", "unknown key \"row\""},
           {"[" + user + R"(,"limits":{"rows":-1}}])", "whole number"},
           {"[" + user + "}," + user + "}]", "twice"},
           {R"([{"username":"bob"}])", "\"password\" is missing"},
           {R"([{"username":"bob","password":"$2a$10$hush hush"}])", "hiqlite hash-password"},
           {R"([{"username":"bob","password":"$argon2id$v=19$m=99999999,t=2,p=1$hush hush"}])", "cannot be checked"},
           {R"([{"username":"a:b","password":"hush hush"}])", "colon"}}) {
    const auto users = parse_users(text, "users.json");
    ASSERT_FALSE(users) << text;
    EXPECT_NE(users.error().message.find(what), std::string::npos) << users.error().message;
    EXPECT_EQ(users.error().message.find("hush"), std::string::npos) << users.error().message;
  }
}

TEST(Rate, Second_HasSoManyAndNoMore) {
  Rate rate;
  base::Micros now = 100 * base::kSecond;
  for (int i = 0; i < 10; ++i) EXPECT_EQ(rate.take(10, 1, now), 0);
  const base::Micros wait = rate.take(10, 1, now);
  EXPECT_EQ(wait, base::kSecond / 10);
  EXPECT_EQ(rate.take(10, 1, now + wait), 0);
  now += 10 * base::kSecond;
  EXPECT_EQ(rate.take(10, 1000, now), 0) << "a large one is not refused for ever";
  EXPECT_GT(rate.take(10, 1, now + 99 * base::kSecond), 0);
  EXPECT_EQ(rate.take(0, 1000, now), 0) << "no limit";
}

TEST(Account, Requests_AtOneTime_AreCounted) {
  Account account("bob");
  const UserLimits limits{.parallel = 1};
  EXPECT_FALSE(account.begin(limits, 0));
  const auto refused = account.begin(limits, 0);
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->status, 429);
  EXPECT_EQ(refused->headers.at("Retry-After"), "1");
  account.end(5);
  EXPECT_FALSE(account.begin(limits, 0));
  EXPECT_EQ(account.used().refused, 1u);
}

}  // namespace
}  // namespace http
