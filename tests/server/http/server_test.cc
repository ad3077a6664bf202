// The server with real sockets: what clients of every kind get, and what hostile ones cannot do.
#include "server/http/server.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/os/posix_env.h"
#include "client.h"
#include "server/http/auth/session_routes.h"
#include "server/http/upgrade.h"
#include "tests/support/patience.h"

namespace http {
namespace {

// Speaks another protocol: sends everything back, and notes its own end.
class Parrot final : public Upgraded {
 public:
  Parrot(std::shared_ptr<Answer> answer, std::atomic<int>& alive) : answer_(std::move(answer)), alive_(alive) {
    ++alive_;
  }
  ~Parrot() override { --alive_; }
  void receive(std::string_view bytes) override { answer_->add(bytes); }
  [[nodiscard]] bool has_room() const override { return true; }
  [[nodiscard]] std::size_t held() const override { return 0; }
  [[nodiscard]] bool at_rest() const override { return true; }
  [[nodiscard]] bool overdue(base::Micros) const override { return false; }

 private:
  const std::shared_ptr<Answer> answer_;
  std::atomic<int>& alive_;
};

// A server that echoes. Its later answers come from threads, as those of the node do.
class ServerTest : public testing::Test {
 protected:
  void serve(const std::string& secret = "", const Limits& limits = {}) {
    ServerOptions options{"127.0.0.1:0", "listen_addr_api", secret, limits};
    options.session_secrets = secret;
    options.session_time = [this] { return session_time_.load(); };
    auto listening = Server::listen(options);
    ASSERT_TRUE(listening) << to_string(listening.error());
    server_ = std::move(*listening);
    Routes routes;
    const auto get = [&routes](const char* path, Handler handler, Access access = {}) {
      routes.add({"GET", path, access, {}, BodyLimit::kSmall, std::move(handler)});
    };
    get("/ping",
        [](const Request&, const std::shared_ptr<Answer>& answer) { answer->send(200, "text/plain", "pong\n"); },
        {Access::Check::kNone});
    const Handler echo = [](const Request& request, const std::shared_ptr<Answer>& answer) {
      answer->send(
          200, "text/plain",
          request.method + " " + request.path + " " + request.parameter("a") + " " + request.user + " " + request.body);
    };
    get("/echo", echo);
    routes.add({"POST", "/echo", {}, {}, BodyLimit::kLarge, echo});
    get("/later/{rest...}", [this](const Request& request, std::shared_ptr<Answer> answer) {
      threads_.emplace_back(
          [path = request.path, answer = std::move(answer)] { answer->send(200, "text/plain", path); });
    });
    get("/parts", [this](const Request& request, std::shared_ptr<Answer> answer) {
      const auto count = static_cast<std::size_t>(std::atoi(request.parameter("count").c_str()));
      threads_.emplace_back([this, count, answer = std::move(answer)] {
        answer->begin(200, {{"Content-Type", "text/plain"}});
        const std::string part(std::size_t{64} << 10, 'x');
        for (std::size_t i = 0; i < count && answer->write(part); ++i) written_ += part.size();
        answer->end();
        ended_ = true;
        ended_.notify_all();
      });
    });
    get("/half", [](const Request&, const std::shared_ptr<Answer>& answer) {
      answer->begin(200, {{"Content-Type", "text/plain"}});
    });
    get("/hold", [this](const Request&, std::shared_ptr<Answer> answer) { held_.push_back(std::move(answer)); });
    get("/parrot", [this](const Request&, const std::shared_ptr<Answer>& answer) {
      answer->upgrade(kServiceProtocol, std::make_shared<Parrot>(answer, parrots_));
    });
    get("/nothing", [](const Request&, const std::shared_ptr<Answer>&) {});
    const Access any{Access::Check::kHandler};
    routes.add({"POST", "/session", any, {}, BodyLimit::kSmall, std::bind_front(begin_session, std::ref(*server_))});
    routes.add({"DELETE", "/session", any, {}, BodyLimit::kSmall, std::bind_front(end_session, std::ref(*server_))});
    server_->start(std::move(routes));
  }
  void TearDown() override {
    if (server_) server_->stop(base::posix_env().now() + test_support::kPatience);
    for (std::thread& thread : threads_) thread.join();
  }

  std::atomic<base::Micros> session_time_{1'000'000 * base::kSecond};
  std::atomic<int> parrots_{0};
  std::atomic<std::size_t> written_{0};
  std::atomic<bool> ended_{false};             // of "/parts"
  std::vector<std::shared_ptr<Answer>> held_;  // of "/hold"; read it when the server has stopped
  std::vector<std::thread> threads_;
  std::unique_ptr<Server> server_;
};

constexpr char kEnd[] = " HTTP/1.1\r\nHost: localhost\r\n\r\n";

int status_of_answer(const std::string& answer) { return answer.size() > 12 ? std::atoi(answer.c_str() + 9) : 0; }

bool has(const std::string& text, const std::string& part) { return text.find(part) != std::string::npos; }

TEST_F(ServerTest, Requests_OnOneConnection_AreAnsweredInOrder) {
  serve();
  Client client(server_->address());
  std::string all;
  for (int i = 0; i < 200; ++i) all += "GET /later/" + std::to_string(i) + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
  ASSERT_TRUE(client.send(all));
  for (int i = 0; i < 200; ++i) EXPECT_TRUE(has(client.answer(), "\r\n\r\n/later/" + std::to_string(i)));
}

TEST_F(ServerTest, Body_InChunksOrAnnounced_Arrives) {
  serve();
  Client client(server_->address());
  client.send(
      "POST /echo?a=1+2%33 HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: "
      "chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\nX: y\r\n\r\n");
  EXPECT_TRUE(has(client.answer(), "POST /echo 1 23  abcde"));
  client.send("POST /echo HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_EQ(client.read_to("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  client.send("ab");
  EXPECT_TRUE(has(client.answer(), "POST /echo   ab"));
}

TEST_F(ServerTest, Client_OfHttp10_GetsAConnectionForEachRequest) {
  serve();
  Client client(server_->address());
  client.send("GET /parts?count=2 HTTP/1.0\r\n\r\n");
  const std::string whole = client.read_to_end();
  EXPECT_FALSE(has(whole, "chunked"));
  EXPECT_EQ(whole.size() - whole.find("\r\n\r\n") - 4, std::size_t{128} << 10);
  Client keeps(server_->address());
  keeps.send("GET /ping HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
  EXPECT_TRUE(has(keeps.answer(), "Connection: keep-alive"));
  keeps.send("GET /ping HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(has(keeps.read_to_end(), "pong"));
}

TEST_F(ServerTest, Head_GetsTheHeadersAlone) {
  serve();
  Client client(server_->address());
  client.send(std::string("HEAD /ping") + kEnd + "GET /ping" + kEnd);
  EXPECT_TRUE(has(client.answer(false), "Content-Length: 5"));
  EXPECT_TRUE(has(client.answer(), "pong"));
}

TEST_F(ServerTest, Path_ThatIsNotThere_AndMethodThatIsNotTaken_AreTold) {
  serve();
  Client client(server_->address());
  client.send(std::string("GET /none") + kEnd + "DELETE /echo" + kEnd);
  const std::string missing = client.answer();
  EXPECT_EQ(status_of_answer(missing), 404);
  EXPECT_TRUE(has(missing, R"({"error":"/none: there is no such path",)"));
  const std::string refused = client.answer();
  EXPECT_EQ(status_of_answer(refused), 405);
  EXPECT_TRUE(has(refused, "Allow: GET, HEAD, POST"));
}

// Every one gets a 4xx that says why, as JSON, and the connection ends.
TEST_F(ServerTest, Request_ThatIsMalformedOrTooLarge_IsRefused) {
  Limits limits;
  limits.body_max = 1000;
  serve("", limits);
  const std::string host = "Host: localhost\r\n";
  const std::vector<std::pair<int, std::string>> cases = {
      {400, "\x16\x03\x01\x02"},  // a TLS client
      {400, "NONSENSE / HTTP/1.1\r\n\r\n"},
      {400, "GET / HTTP/1.1\r\nno colon\r\n\r\n"},
      {400, "POST /echo HTTP/1.1\r\n" + host + "Content-Length : 3\r\n\r\nabc"},
      {400, "GET /%zz HTTP/1.1\r\n" + host + "\r\n"},
      {400, "POST /echo HTTP/1.1\r\n" + host + "Content-Length: 3\r\nContent-Length: 4\r\n\r\nabcd"},
      {400, "POST /echo HTTP/1.1\r\n" + host + "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"},
      {400, "POST /echo HTTP/1.1\r\n" + host + "Transfer-Encoding: chunked\r\n\r\nxyz\r\n"},
      {405, "CONNECT a:1 HTTP/1.1\r\n\r\n"},
      {413, "POST /echo HTTP/1.1\r\n" + host + "Content-Length: 1001\r\n\r\n"},
      {413, "POST /echo HTTP/1.1\r\n" + host + "Transfer-Encoding: chunked\r\n\r\n3E9\r\n" + std::string(1001, 'x')},
      {413, "GET /ping HTTP/1.1\r\n" + host + "Content-Length: 1\r\n\r\nx"},
      {431, "GET /" + std::string(70000, 'x') + " HTTP/1.1\r\n\r\n"},
      {431, "GET / HTTP/1.1\r\nA: " + std::string(70000, 'x')},
      {431, "GET / HTTP/1.1\r\n" +
                [] {
                  std::string all;
                  for (int i = 0; i < 101; ++i) all += "a" + std::to_string(i) + ": b\r\n";
                  return all + "\r\n";
                }()},
  };
  for (const auto& [status, bytes] : cases) {
    Client client(server_->address());
    client.send(bytes);
    const std::string answer = client.read_to_end();
    EXPECT_EQ(status_of_answer(answer), status) << bytes.substr(0, 100) << "\n" << answer;
    EXPECT_TRUE(has(answer, R"({"error":")")) << answer;
  }
  Client client(server_->address());
  client.send("POST /echo HTTP/1.1\r\n" + host + "Content-Length: 1000\r\n\r\n" + std::string(1000, 'x'));
  EXPECT_EQ(status_of_answer(client.answer()), 200);
}

// A valid session with bytes changed, cut and doubled. The server answers the next client as before.
TEST_F(ServerTest, Bytes_ThatAreChangedAtRandom_HurtNobody) {
  Limits limits;
  limits.farewell_time = 0;
  serve("", limits);
  const std::string session =
      std::string("GET /later/1") + kEnd +
      "POST /echo?a=%41 HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n" +
      "4\r\nabcd\r\n0\r\n\r\nPOST /echo HTTP/1.0\r\nContent-Length: 2\r\nConnection: keep-alive\r\n\r\nabGET /ping" +
      kEnd;
  const unsigned seed = 20261222;
  std::mt19937 random(seed);
  const auto below = [&](std::size_t limit) {
    return std::uniform_int_distribution<std::size_t>(0, limit - 1)(random);
  };
  for (int round = 0; round < 500; ++round) {
    std::string bytes = session;
    for (std::size_t change = 0; change < 1 + below(3); ++change) {
      const std::size_t at = below(bytes.size());
      const std::size_t kind = below(3);
      if (kind == 0) bytes[at] = static_cast<char>(below(256));
      if (kind == 1) bytes.erase(at, below(20));
      if (kind == 2) bytes.insert(at, bytes.substr(below(bytes.size()), below(40)));
      if (bytes.empty()) bytes = "x";
    }
    Client client(server_->address());
    client.send(bytes);
    client.end_sending();
    client.read_to_end();
  }
  Client client(server_->address());
  client.send(std::string("GET /ping") + kEnd);
  EXPECT_TRUE(has(client.answer(), "pong")) << "seed " << seed;
}

TEST_F(ServerTest, Client_ThatIsIdle_IsSentAway) {
  Limits limits;
  limits.idle_time = 100 * base::kMillisecond;
  serve("", limits);
  EXPECT_EQ(Client(server_->address()).read_to_end(), "");
}

TEST_F(ServerTest, Client_ThatIsSlow_IsSentAway) {
  Limits limits;
  limits.head_time = limits.body_time = 100 * base::kMillisecond;
  serve("", limits);
  Client head(server_->address());
  Client body(server_->address());
  head.send("GET /ping HT");
  body.send("POST /echo HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nabc");
  EXPECT_EQ(status_of_answer(head.read_to_end()), 408);
  EXPECT_EQ(status_of_answer(body.read_to_end()), 408);
}

TEST_F(ServerTest, Answer_ToAClientThatDoesNotRead_Waits) {
  serve();
  const std::size_t whole = std::size_t{64} << 20;
  Client client(server_->address());
  client.send(std::string("GET /parts?count=1024") + kEnd);
  client.read_to("\r\n\r\n");
  // The system's buffers take some MiB.
  EXPECT_LT(written_, whole / 2);
  Client other(server_->address());
  other.send(std::string("GET /ping") + kEnd);
  EXPECT_TRUE(has(other.answer(), "pong"));
  EXPECT_GT(client.read_to("\r\n0\r\n\r\n").size(), whole);
  EXPECT_EQ(written_, whole);
}

TEST_F(ServerTest, Client_ThatGoes_EndsTheWorkForIt) {
  serve();
  {
    Client client(server_->address());
    client.send(std::string("GET /parts?count=100000") + kEnd);
    client.read_to("\r\n\r\n");
  }
  ended_.wait(false);
  EXPECT_LT(written_, std::size_t{100000} << 16);
}

TEST_F(ServerTest, Answer_ThatIsGivenUp_IsNeverTakenForAWholeOne) {
  serve();
  Client half(server_->address());
  half.send(std::string("GET /half") + kEnd);
  EXPECT_FALSE(has(half.read_to_end(), "0\r\n\r\n"));
  Client nothing(server_->address());
  nothing.send(std::string("GET /nothing") + kEnd);
  const std::string answer = nothing.read_to_end();
  EXPECT_EQ(status_of_answer(answer), 503);
  EXPECT_TRUE(has(answer, "whether a write was applied is not known"));
}

TEST_F(ServerTest, Login_IsNeededWithASecret_ButNotForLoadBalancers) {
  serve("a secret of 26 characters!");
  Client client(server_->address());
  const auto ask = [&](const std::string& path, const std::string& headers) {
    client.send("GET " + path + " HTTP/1.1\r\nHost: node:1\r\n" + headers + "\r\n");
    return client.answer();
  };
  EXPECT_EQ(status_of_answer(ask("/ping", "")), 200);
  const std::string refused = ask("/echo", "");
  EXPECT_EQ(status_of_answer(refused), 401);
  EXPECT_TRUE(has(refused, "WWW-Authenticate: Basic"));
  EXPECT_EQ(status_of_answer(ask("/none", "")), 401);  // strangers do not learn what is there
  EXPECT_EQ(status_of_answer(ask("/echo", "Authorization: Bearer wrong\r\n")), 401);
  EXPECT_TRUE(
      has(ask("/echo", "Authorization: Basic bWFyeTphIHNlY3JldCBvZiAyNiBjaGFyYWN0ZXJzIQ==\r\n"), "GET /echo  mary "));
  // A browser sends this password also for pages of other hosts.
  const std::string basic = "Authorization: Basic bWFyeTphIHNlY3JldCBvZiAyNiBjaGFyYWN0ZXJzIQ==\r\n";
  EXPECT_EQ(status_of_answer(ask("/echo", basic + "Origin: https://evil.example\r\n")), 403);
  EXPECT_EQ(status_of_answer(ask("/echo", basic + "Sec-Fetch-Site: cross-site\r\n")), 403);
  EXPECT_EQ(status_of_answer(ask("/echo", basic + "Origin: http://node:1\r\n")), 200);
  Client page(server_->address());
  page.send(
      "GET /echo HTTP/1.1\r\nHost: node:1\r\nOrigin: https://good.example\r\nAuthorization: Bearer a secret of 26 "
      "characters!\r\n\r\n");
  EXPECT_TRUE(has(page.answer(), "Access-Control-Allow-Origin: *"));
  page.send(
      "OPTIONS /echo HTTP/1.1\r\nHost: node:1\r\nOrigin: https://good.example\r\nAccess-Control-Request-Method: "
      "POST\r\n\r\n");
  EXPECT_TRUE(has(page.answer(), "Access-Control-Allow-Headers: Authorization, Content-Type"));
}

TEST_F(ServerTest, Session_ByACookie_ServesTheOwnPageOnly_AndEnds) {
  serve("a secret of 26 characters!");
  Client client(server_->address());
  const auto ask = [&](const std::string& what, const std::string& headers) {
    client.send(what + " HTTP/1.1\r\nHost: node:1\r\n" + headers + "\r\n");
    return client.answer();
  };
  const std::string basic = "Authorization: Basic OmEgc2VjcmV0IG9mIDI2IGNoYXJhY3RlcnMh\r\n";  // no name
  EXPECT_EQ(status_of_answer(ask("POST /session", "")), 401);
  EXPECT_EQ(status_of_answer(ask("POST /session", basic + "Origin: https://evil.example\r\n")), 403);
  const auto cookie_in = [](const std::string& answer) {
    const std::size_t at = answer.find("Set-Cookie: ") + 12;
    return "Cookie: other=1; " + answer.substr(at, answer.find(';', at) - at) + "\r\n";
  };
  const std::string begun = ask("POST /session", basic);
  EXPECT_TRUE(has(begun, "; HttpOnly; SameSite=Strict\r\n")) << begun;
  EXPECT_TRUE(has(ask("POST /session", basic + "X-Forwarded-Proto: https\r\n"), "; Secure\r\n"));
  const std::string cookie = cookie_in(begun);
  EXPECT_EQ(status_of_answer(ask("GET /echo", cookie)), 200);
  EXPECT_EQ(status_of_answer(ask("GET /echo", "")), 401) << "the connection itself has not logged in";
  EXPECT_EQ(status_of_answer(ask("GET /echo", cookie + "Sec-Fetch-Site: cross-site\r\n")), 403);
  EXPECT_EQ(status_of_answer(ask("POST /echo", cookie)), 403) << "a form of another page could send that";
  EXPECT_EQ(status_of_answer(ask("POST /echo", cookie + "X-Requested-With: dashboard\r\n")), 200);
  EXPECT_EQ(status_of_answer(ask("POST /echo", cookie + "Content-Type: application/json\r\n")), 200);
  std::string forged = cookie;
  forged[forged.size() - 3] = forged[forged.size() - 3] == '0' ? '1' : '0';
  EXPECT_EQ(status_of_answer(ask("GET /echo", forged)), 401);

  session_time_ += Sessions::kIdle / 2;
  const std::string renewed = cookie_in(ask("POST /session", cookie + "X-Requested-With: dashboard\r\n"));
  session_time_ += Sessions::kIdle / 2;
  const std::string late = ask("GET /echo", cookie + "X-Requested-With: dashboard\r\n");
  EXPECT_TRUE(has(late, "the session has ended")) << late;
  EXPECT_FALSE(has(late, "WWW-Authenticate")) << "the browser would open a window of its own";
  EXPECT_EQ(status_of_answer(ask("GET /echo", renewed)), 200);
  EXPECT_TRUE(has(ask("DELETE /session", renewed + "X-Requested-With: dashboard\r\n"), "; Max-Age=0"));
  EXPECT_EQ(status_of_answer(ask("GET /echo", renewed)), 401);
}

TEST_F(ServerTest, Guessing_IsSlowedDown_ButNotForWhoHasLoggedIn) {
  const std::string secret = "a secret of 26 characters!";
  serve(secret);
  const std::string right = "GET /echo HTTP/1.1\r\nHost: node:1\r\nAuthorization: Bearer " + secret + "\r\n\r\n";
  Client known(server_->address());
  known.send(right);
  EXPECT_EQ(status_of_answer(known.answer()), 200);
  Client guesses(server_->address());
  std::string last;
  for (int i = 0; i < 100; ++i) {
    guesses.send("GET /echo HTTP/1.1\r\nHost: node:1\r\nAuthorization: Bearer guess" + std::to_string(i) + "\r\n\r\n");
    last = guesses.answer();
  }
  EXPECT_EQ(status_of_answer(last), 429);
  EXPECT_TRUE(has(last, "Retry-After: "));
  guesses.send(right);  // no password is looked at now
  EXPECT_EQ(status_of_answer(guesses.answer()), 429);
  known.send(right);
  EXPECT_EQ(status_of_answer(known.answer()), 200);
}

TEST_F(ServerTest, Page_ThatGivesItsNameTheAddressOfThisMachine_IsRefused) {
  serve();
  Client client(server_->address());
  for (const char* const host : {"evil.example", "evil.example:8200", "localhost.evil.example"}) {
    client.send(std::string("GET /echo HTTP/1.1\r\nHost: ") + host + "\r\n\r\n");
    EXPECT_EQ(status_of_answer(client.answer()), 421) << host;
  }
  for (const char* const host : {"localhost", "LOCALHOST:1", "127.0.0.1:8200", "[::1]:8200"}) {
    client.send(std::string("GET /echo HTTP/1.1\r\nHost: ") + host + "\r\n\r\n");
    EXPECT_EQ(status_of_answer(client.answer()), 200) << host;
  }
}

TEST_F(ServerTest, Clients_BeyondTheLimits_AreToldToComeLater) {
  Limits limits;
  limits.connections_max = 3;
  limits.body_max = limits.bodies_max = 1000;
  serve("", limits);
  std::vector<std::unique_ptr<Client>> clients;
  for (int i = 0; i < 3; ++i) {
    clients.push_back(std::make_unique<Client>(server_->address()));
    clients.back()->send(std::string("GET /ping") + kEnd);
    clients.back()->answer();
  }
  EXPECT_EQ(status_of_answer(Client(server_->address()).read_to_end()), 503);
  const std::string post =
      "POST /echo HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n" + std::string(999, 'x');
  clients[0]->send(post + "x" + post);  // the first is whole, the second waits for its last byte
  clients[0]->answer();
  clients[2]->send(std::string("GET /ping") + kEnd);  // the loop turns: the second has its room now
  clients[2]->answer();
  clients[1]->send(post);
  EXPECT_EQ(status_of_answer(clients[1]->read_to_end()), 503);
  clients[0]->send("x");
  EXPECT_EQ(status_of_answer(clients[0]->answer()), 200);
}

int ask_with_login(Client& client) {
  client.send("GET /echo HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer sesame\r\n\r\n");
  return status_of_answer(client.answer());
}

TEST_F(ServerTest, Strangers_WhoTakeAllConnections_GiveWay) {
  Limits limits;
  limits.connections_max = 5;
  serve("sesame", limits);
  Client known(server_->address(), "127.0.0.2");
  ASSERT_EQ(ask_with_login(known), 200);
  Client slow(server_->address(), "127.0.0.3");  // the oldest stranger, but alone at its address
  std::vector<std::unique_ptr<Client>> flood;
  for (int i = 0; i < 50; ++i) flood.push_back(std::make_unique<Client>(server_->address(), "127.0.0.2"));
  Client late(server_->address(), "127.0.0.2");
  EXPECT_EQ(ask_with_login(late), 200);
  EXPECT_EQ(ask_with_login(slow), 200);
  EXPECT_EQ(ask_with_login(known), 200);
  EXPECT_EQ(ask_with_login(*flood[0]), 0);  // closed
  // Who has logged in never gives way.
  EXPECT_EQ(ask_with_login(*flood[48]), 200);
  EXPECT_EQ(ask_with_login(*flood[49]), 200);
  EXPECT_EQ(status_of_answer(Client(server_->address()).read_to_end()), 503);
}

TEST_F(ServerTest, Stranger_WithAPreflight_MaySendNoBody) {
  serve("sesame");
  Client client(server_->address());
  client.send(
      "OPTIONS /echo HTTP/1.1\r\nHost: localhost\r\nAccess-Control-Request-Method: POST\r\nContent-Length: "
      "1000000\r\n\r\n");
  EXPECT_EQ(status_of_answer(client.read_to_end()), 401);
}

TEST_F(ServerTest, Stranger_WhoHoldsTooMuch_IsClosed) {
  Limits limits;
  limits.strangers_max = 20000;
  serve("sesame", limits);
  Client modest(server_->address(), "127.0.0.3");
  Client greedy(server_->address(), "127.0.0.2");
  greedy.send("GET /ping HTTP/1.1\r\nX: " + std::string(30000, 'x'));
  EXPECT_EQ(greedy.read_to_end(), "");  // not 408, which would come later
  EXPECT_EQ(ask_with_login(modest), 200);
}

TEST_F(ServerTest, Upgrade_CarriesBytesUntilEitherSideEnds) {
  Limits limits;
  limits.upgraded_max = 2;
  serve("", limits);
  const std::string ask =
      "GET /parrot HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: hiqlite/1\r\n\r\n";
  Client first(server_->address());
  first.send(ask + "early ");
  EXPECT_EQ(first.read_to("\r\n\r\n"),
            "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: hiqlite/1\r\n\r\n");
  first.send("GET /ping HTTP/1.1\r\n\r\n!");
  EXPECT_EQ(first.read_to("!"), "early GET /ping HTTP/1.1\r\n\r\n!");
  const std::string large(std::size_t{4} << 20, 'x');  // more than the kernel keeps
  std::thread sender([&] { first.send(large + "!"); });
  EXPECT_EQ(first.read_to("!").size(), large.size() + 1);
  sender.join();
  Client second(server_->address());
  second.send(ask);
  EXPECT_EQ(status_of_answer(second.read_to("\r\n\r\n")), 101);
  Client third(server_->address());
  third.send(ask);
  EXPECT_EQ(status_of_answer(third.answer()), 503);
  first.hang_up();
  while (parrots_ != 1) std::this_thread::yield();
  third.send(ask);
  EXPECT_EQ(status_of_answer(third.read_to("\r\n\r\n")), 101);
  server_->stop(base::posix_env().now() + test_support::kPatience);  // nobody waits for an answer, so it ends at once
  EXPECT_EQ(second.read_to_end(), "");
  EXPECT_EQ(parrots_, 0);
}

TEST_F(ServerTest, Stop_LetsAnswersEnd_AndOutlivesThoseThatNeverCome) {
  serve();
  Client waits(server_->address());
  waits.send(std::string("GET /hold") + kEnd);
  Client idle(server_->address());
  idle.send(std::string("GET /ping") + kEnd);
  idle.answer();
  server_->finish();
  EXPECT_EQ(idle.read_to_end(), "");
  server_->stop(base::posix_env().now());
  EXPECT_EQ(waits.read_to_end(), "");
  for (const auto& answer : held_) {
    EXPECT_TRUE(answer->gone());
    answer->send(200, "text/plain", "late");
  }
  held_.clear();
  server_.reset();
}

}  // namespace
}  // namespace http
