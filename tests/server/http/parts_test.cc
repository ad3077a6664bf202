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

TEST(Routes, Path_IsFoundBeforeAPrefix_AndALongPrefixBeforeAShortOne) {
  std::string called;
  const auto named = [&](const char* name) {
    return [&called, name](const Request&, const std::shared_ptr<Answer>&) { called = name; };
  };
  Routes routes;
  routes.add("GET", "/db/*", named("all"));
  routes.add("GET", "/db/x/*", named("below x"));
  routes.add("GET", "/db/query", named("query"), Access::kPublic);
  const auto call = [&](const std::string& method, const std::string& path) {
    called = "none";
    const Routes::Found found = routes.find(method, path);
    if (found.handler != nullptr) (*found.handler)({}, nullptr);
    return called;
  };
  EXPECT_EQ(call("GET", "/db/query"), "query");
  EXPECT_EQ(call("HEAD", "/db/query"), "query");
  EXPECT_EQ(call("GET", "/db/query/more"), "all");
  EXPECT_EQ(call("GET", "/db/x/y/z"), "below x");
  EXPECT_EQ(call("POST", "/db/x/y"), "none");
  EXPECT_EQ(call("GET", "/db"), "none");
  EXPECT_EQ(routes.find("POST", "/db/x/y").allowed, "GET, HEAD");
  EXPECT_EQ(routes.find("GET", "/other").allowed, "");
  EXPECT_EQ(routes.find("GET", "/db/query").access, Access::kPublic);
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
