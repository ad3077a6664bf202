// The server behind TLS: requests of any size, and clients that speak something else, stop in the middle, or send nonsense.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "base/os/posix_env.h"
#include "base/random.h"
#include "client.h"
#include "server/http/server.h"
#include "tests/net/authority.h"
#include "tests/support/patience.h"

namespace http {
namespace {

class TlsServer : public testing::Test {
 protected:
  void serve(const Limits& limits = {}) {
    auto listening = Server::listen({"127.0.0.1:0", "listen_addr_api", "", limits, tls_});
    ASSERT_TRUE(listening) << to_string(listening.error());
    server_ = std::move(*listening);
    Routes routes;
    const Handler echo = [](const Request& request, const std::shared_ptr<Answer>& answer) {
      answer->send(200, "text/plain", request.body);
    };
    routes.add({"POST", "/echo", {}, {}, BodyLimit::kLarge, echo});
    server_->start(std::move(routes));
  }
  // Everything that the server says to `text`, until it hangs up.
  std::string ask(const std::string& text) {
    Client client(server_->address());
    auto stream = std::move(*tls_->dial("localhost"));
    std::string heard;
    const auto keep = [&heard](base::ByteView plain) {
      heard += base::text_of(plain);
      return true;
    };
    EXPECT_TRUE(stream->receive({}, keep));
    bool asked = false;
    while (true) {
      if (stream->ready() && !std::exchange(asked, true)) {
        const base::ByteView plain = base::view_of(text);
        EXPECT_TRUE(stream->send({&plain, 1}));
      }
      const base::Bytes out = stream->take_output();
      if (!out.empty()) client.send(std::string(base::text_of(out)));
      const std::string in = client.read_some();
      if (in.empty()) break;
      EXPECT_TRUE(stream->receive(base::view_of(in), keep));
    }
    EXPECT_TRUE(stream->finished_by_peer());
    return heard;
  }
  void TearDown() override { server_->stop(base::posix_env().now() + test_support::kPatience); }

  const std::shared_ptr<net::TlsContext> tls_ = net_test::self_signed();
  std::unique_ptr<Server> server_;
};

std::string post(const std::string& body) {
  return "POST /echo HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}

TEST_F(TlsServer, Request_OfAnySize_IsAnsweredWhole) {
  serve();
  for (const std::size_t size : {std::size_t{0}, std::size_t{5}, std::size_t{20} << 20}) {
    const std::string answer = ask(post(std::string(size, 'x')));
    EXPECT_EQ(answer.substr(0, 15), "HTTP/1.1 200 OK");
    EXPECT_EQ(answer.size() - answer.find("\r\n\r\n") - 4, size);
  }
}

TEST_F(TlsServer, Client_ThatSpeaksPlain_IsToldAndNotServed) {
  serve();
  Client client(server_->address());
  client.send(post("abc"));
  const std::string answer = client.read_to_end();
  EXPECT_EQ(answer.substr(0, 12), "HTTP/1.1 400");
  EXPECT_NE(answer.find("speaks https://"), std::string::npos) << answer;
}

TEST_F(TlsServer, Client_ThatStopsInTheHandshake_IsSentAway) {
  Limits limits;
  limits.head_time = 100 * base::kMillisecond;
  serve(limits);
  Client silent(server_->address());
  Client half(server_->address());
  half.send(std::string("\x16\x03\x01\x02\x00\x01", 6));
  EXPECT_EQ(silent.read_to_end(), "");
  EXPECT_EQ(half.read_to_end(), "");
}

TEST_F(TlsServer, Nonsense_HurtsNobody) {
  serve();
  const std::uint64_t seed = 0x7150;
  SCOPED_TRACE("seed " + std::to_string(seed));
  base::Random random(seed);
  for (int round = 0; round < 100; ++round) {
    std::string bytes("\x16\x03\x01\x01\x00\x01\x00\x00\xfc\x03\x03", 11);  // the head of a ClientHello
    while (bytes.size() < 1 + random.below(600)) bytes += static_cast<char>(random.next());
    Client client(server_->address());
    client.send(bytes);
    client.end_sending();
    client.read_to_end();
  }
  EXPECT_EQ(ask(post("alive")).substr(0, 15), "HTTP/1.1 200 OK");
}

}  // namespace
}  // namespace http
