// The parts of the server that need no socket: the parser, routes, durations, the limit on wrong passwords.
#include <arpa/inet.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <string>

#include "server/api/admin/history.h"
#include "server/http/auth/login.h"
#include "server/http/duration.h"
#include "server/http/parser.h"
#include "server/http/routes.h"

namespace http {
namespace {

TEST(Parser, Request_ByteByByte_IsTheSame) {
  const std::string text =
      "POST http://host:1/a%20b/+?x=1+2&y&x=3&%7A=%26 HTTP/1.1\r\nHost: host:1\r\nX-A: 1\r\nx-a:\t2 "
      "\r\nTransfer-Encoding: "
      "chunked\r\n\r\n3\r\nabc\r\n0\r\nX-A: dropped\r\n\r\n";
  const Limits limits;
  Parser parser(limits);
  Parser::Event last = Parser::Event::kMore;
  for (const char letter : text) {
    std::string_view data(&letter, 1);
    while (!data.empty()) last = parser.feed(data);
  }
  ASSERT_EQ(last, Parser::Event::kWhole) << parser.why();
  EXPECT_TRUE(parser.keep_alive());
  const Request request = parser.take();
  EXPECT_EQ(request.method, "POST");
  EXPECT_EQ(request.path, "/a b/+");
  EXPECT_EQ(request.query, (std::map<std::string, std::string>{{"x", "1 2"}, {"y", ""}, {"z", "&"}}));
  EXPECT_EQ(request.headers.at("x-a"), "1, 2");
  EXPECT_EQ(request.body, "abc");
  EXPECT_FALSE(parser.begun());
}

TEST(Routes, Request_GetsTheFirstRowThatMatches) {
  Routes routes;
  routes.add({"GET", "/db[/{name}]/query"});
  routes.add({"POST", "/db[/{name}]/execute"});
  routes.add({"GET", "/db/{rest...}"});
  routes.add({"GET", "/topics/{topic...}"});
  routes.add({"GET", "/ping", {Access::Check::kNone}});
  const auto row = [&](const std::string& method, const std::string& path) {
    const Routes::Found found = routes.find(method, path);
    return found.route != nullptr ? found.route->path + " " + found.path_part : "allows " + found.allowed;
  };
  EXPECT_EQ(row("GET", "/db/query"), "/db/query ");
  EXPECT_EQ(row("HEAD", "/db/query/"), "/db/query ");
  EXPECT_EQ(row("GET", "/db/query//query"), "/db/{name}/query query");
  EXPECT_EQ(row("GET", "/db/{name}/query"), "/db/{name}/query {name}");
  EXPECT_EQ(row("GET", "/db/x/y/query"), "/db/{rest...} x/y/query");
  EXPECT_EQ(row("GET", "/db/x/execute"), "/db/{rest...} x/execute");
  EXPECT_EQ(row("GET", "/topics/a//b/"), "/topics/{topic...} a//b/");
  EXPECT_EQ(row("GET", "/db/execute"), "allows POST");
  EXPECT_EQ(row("PUT", "/db/x/execute"), "allows GET, HEAD, POST");
  for (const char* const path : {"", "/db", "/pin", "/ping/", "//ping"}) EXPECT_EQ(row("GET", path), "allows ") << path;
  EXPECT_EQ(routes.find("GET", "/ping").check, Access::Check::kNone);
  EXPECT_EQ(routes.find("POST", "/ping").check, Access::Check::kOwner);
}

TEST(Duration, Text_OfGo_IsUnderstood) {
  EXPECT_EQ(parse_duration("10s"), 10 * base::kSecond);
  EXPECT_EQ(parse_duration("1.5s"), 1500 * base::kMillisecond);
  EXPECT_EQ(parse_duration("1m30s"), 90 * base::kSecond);
  EXPECT_EQ(parse_duration("250ms"), 250 * base::kMillisecond);
  EXPECT_EQ(parse_duration("0"), 0);
  for (const char* const wrong : {"", "10", "s", "-1s", "1x", "1.2.3s", "9999999999h", "1 s"})
    EXPECT_EQ(parse_duration(wrong), std::nullopt) << wrong;
}

TEST(WrongPasswords, Address_WaitsAfterABurst_AndNoOtherOneDoes) {
  WrongPasswords wrong;
  base::Micros now = base::kSecond;
  for (int i = 0; i < WrongPasswords::kBurst; ++i) {
    EXPECT_EQ(wrong.wait("a", now), 0);
    wrong.add("a", now);
  }
  EXPECT_EQ(wrong.wait("a", now), WrongPasswords::kInterval);
  EXPECT_EQ(wrong.wait("b", now), 0);
  now += WrongPasswords::kInterval;
  EXPECT_EQ(wrong.wait("a", now), 0);
  for (std::size_t i = 0; i < 2 * WrongPasswords::kAddressesMax; ++i) wrong.add(std::to_string(i), now);
  EXPECT_EQ(wrong.size(), WrongPasswords::kAddressesMax);
  EXPECT_EQ(wrong.wait("a", now), 0);  // and the worst one is not forgotten:
  wrong.add("a", now);
  EXPECT_GT(wrong.wait("a", now), 0);
}

TEST(History, Points_AfterATime_AreSent_AndAllToWhoComesFromAnotherNode) {
  History history;
  Moment moment{};
  for (base::Micros second = 1; second <= 4000; ++second) {
    moment[0] = static_cast<float>(second);
    moment[1] = std::numeric_limits<float>::quiet_NaN();
    history.add(second * base::kSecond, moment);
  }
  EXPECT_EQ(history.json(3999 * 1000), "[[4000000,4000,null,0,0,0,0,0,0,0,0]]");
  EXPECT_EQ(history.json(4000 * 1000), "[]");
  const auto lines = [](const std::string& json) { return 1 + std::count(json.begin(), json.end(), '\n'); };
  EXPECT_EQ(lines(history.json(INT64_MIN)), 3600);
  EXPECT_EQ(lines(history.json(5000 * 1000)), 3600);
}

TEST(ClientAddress, OfIpv6_IsItsNetwork) {
  const auto of = [](const char* text) {
    sockaddr_in6 address{};
    address.sin6_family = AF_INET6;
    EXPECT_EQ(::inet_pton(AF_INET6, text, &address.sin6_addr), 1);
    return client_address(reinterpret_cast<const sockaddr*>(&address));
  };
  EXPECT_EQ(of("2001:db8::1"), of("2001:db8::ffff:1"));
  EXPECT_NE(of("2001:db8::1"), of("2001:db8:0:1::1"));
  EXPECT_EQ(of("::ffff:1.2.3.4"), std::string("\1\2\3\4"));
}

}  // namespace
}  // namespace http
