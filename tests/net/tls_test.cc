// TLS: files that cannot be used, streams in pieces, and nodes that speak it: with each other, with plain ones, with somebody in the middle.
#include <poll.h>

#include <atomic>
#include <map>

#include "base/random.h"
#include "net/peer/wire.h"
#include "tests/net/authority.h"
#include "tests/net/harness.h"
#include "tests/net/proxy.h"

namespace net_test {
namespace {

using base::Bytes;
using base::ByteView;
using base::Channel;
using base::Code;
using net::Certificate;

std::string error_of(const base::Result<Certificate>& result) { return result ? "" : result.error().message; }

TEST(Certificate, FileThatCannotBeUsed_IsNamedWithItsReason) {
  const Authority authority("authority");
  const Issued good = authority.issue({});
  const Issued locked = authority.issue({.password = "open sesame"});
  const Issued old = authority.issue({.from_day = -20, .to_day = -10});
  const Issued early = authority.issue({.from_day = 10, .to_day = 20});
  EXPECT_EQ(error_of(Certificate::read(good.chain, good.key, "")), "");
  EXPECT_EQ(error_of(Certificate::read(locked.chain, locked.key, "open sesame")), "");
  net::Pem damaged = good.chain;
  damaged.text[damaged.text.size() / 2] = '!';
  const std::vector<std::pair<std::string, base::Result<Certificate>>> cases = {
      {"key.pem\": is encrypted; set `tls_key_password`", Certificate::read(locked.chain, locked.key, "")},
      {"key.pem\": `tls_key_password` does not open it", Certificate::read(locked.chain, locked.key, "open")},
      {"key.pem\": is not the key of the certificate in tls_raft_cert \"cert.pem\"",
       Certificate::read(good.chain, old.key, "")},
      {"cert.pem\": has expired on 20", Certificate::read(old.chain, old.key, "")},
      {"cert.pem\": is not valid before 20", Certificate::read(early.chain, early.key, "")},
      {"cert.pem\": certificate 1 of this file is damaged", Certificate::read(damaged, good.key, "")},
      {"key.pem\": holds no certificate", Certificate::read(good.key, good.key, "")},
      {"cert.pem\": holds no private key", Certificate::read(good.chain, good.chain, "")},
      {"\"\": holds no certificate", Certificate::read({"\"\"", ""}, good.key, "")},
  };
  for (const auto& [part, result] : cases) {
    ASSERT_FALSE(result) << part;
    EXPECT_EQ(result.error().code, Code::kConfig);
    EXPECT_NE(result.error().message.find(part), std::string::npos) << result.error().message;
  }
}

// One end of a stream whose other end is beside it.
struct End {
  std::unique_ptr<net::TlsStream> stream;
  Bytes heard;
  base::Status receive(ByteView bytes) {
    return stream->receive(bytes, [this](ByteView plain) {
      heard.insert(heard.end(), plain.begin(), plain.end());
      return true;
    });
  }
};

struct Ends {
  End dialler{std::move(*self_signed()->dial("localhost")), {}};
  End acceptor{std::move(*self_signed()->accept()), {}};
  // Brings what both have to say to the other, in pieces, until there is nothing more.
  void exchange(base::Random& random) {
    while (dialler.stream->has_output() || acceptor.stream->has_output()) {
      pass(dialler, acceptor, random);
      pass(acceptor, dialler, random);
    }
  }
  static void pass(End& from, End& to, base::Random& random) {
    const Bytes all = from.stream->take_output();
    for (ByteView rest = all; !rest.empty();) {
      const std::size_t size = std::min<std::size_t>(rest.size(), 1 + random.below(random.chance(1, 2) ? 20 : 40000));
      EXPECT_TRUE(to.receive(rest.first(size)));
      rest = rest.subspan(size);
    }
  }
};

TEST(TlsStream, Bytes_InPiecesOfAnySize_ArriveWhole) {
  const std::uint64_t seed = 0x71501;
  SCOPED_TRACE("seed " + std::to_string(seed));
  base::Random random(seed);
  Ends ends;
  ASSERT_TRUE(ends.dialler.receive({}));
  ends.exchange(random);
  ASSERT_TRUE(ends.dialler.stream->ready() && ends.acceptor.stream->ready());
  const auto binding = ends.dialler.stream->channel_binding();
  ASSERT_TRUE(binding);
  EXPECT_EQ(*binding, *ends.acceptor.stream->channel_binding());
  EXPECT_NE(*binding, net::Digest{});
  Bytes said;
  for (int round = 0; round < 30; ++round) {
    std::vector<Bytes> parts;
    for (std::uint64_t i = 0; i < 1 + random.below(5); ++i) {
      Bytes part(random.below(random.chance(1, 3) ? 100000 : 300));
      for (std::byte& each : part) each = static_cast<std::byte>(random.next());
      said.insert(said.end(), part.begin(), part.end());
      parts.push_back(std::move(part));
    }
    const std::vector<ByteView> views(parts.begin(), parts.end());
    ASSERT_TRUE(ends.dialler.stream->send(views));
    ends.exchange(random);
  }
  EXPECT_TRUE(ends.acceptor.heard == said);
  ends.dialler.stream->finish();
  ends.exchange(random);
  EXPECT_TRUE(ends.acceptor.stream->finished_by_peer());
}

TEST(TlsStream, FlippedBit_IsNoticed) {
  base::Random random(1);
  Ends ends;
  ASSERT_TRUE(ends.dialler.receive({}));
  ends.exchange(random);
  const ByteView part = base::view_of("to be changed");
  ASSERT_TRUE(ends.dialler.stream->send({&part, 1}));
  Bytes bytes = ends.dialler.stream->take_output();
  bytes.back() ^= std::byte{1};
  const base::Status taken = ends.acceptor.receive(bytes);
  ASSERT_FALSE(taken);
  EXPECT_EQ(taken.error().code, Code::kProtocol);
  EXPECT_TRUE(ends.acceptor.heard.empty());
}

// 1 reaches 2 through a proxy that sees every byte.
TEST(Tls, Nodes_WithCertificatesOfTheirOwn_SayNothingInPlain) {
  Node one({.id = 1, .tls = self_signed()});
  Node two({.id = 2, .tls = self_signed()});
  base::Mutex mutex;
  std::map<std::pair<int, Proxy::Direction>, std::string> seen;
  Proxy proxy(two.transport().address(), [&](Proxy::Direction direction, int connection, std::size_t, Bytes& bytes) {
    const base::MutexLock lock(mutex);
    seen[{connection, direction}] += base::text_of(bytes);
    return true;
  });
  one.start();
  two.start();
  two.set_peers({one.as_peer_at(kNowhere)});
  one.set_peers({two.as_peer_at(proxy.address())});
  ASSERT_TRUE(one.recorder.wait_event("up 2"));
  const std::string marker = "MARKER THAT NOBODY MAY READ";
  const std::string large(std::size_t{5} << 20, 'M');
  EXPECT_TRUE(one.send(2, Channel::kControl, marker));
  EXPECT_TRUE(one.send(2, Channel::kData, marker + large));
  ASSERT_TRUE(two.recorder.wait_frames(2));
  EXPECT_TRUE(two.send(1, Channel::kData, marker));
  ASSERT_TRUE(one.recorder.wait_frames(1));
  std::map<Channel, std::string> heard;
  for (const Frame& frame : two.recorder.frames()) heard[frame.channel] = base::text_of(frame.bytes);
  EXPECT_EQ(heard[Channel::kControl], marker);
  EXPECT_TRUE(heard[Channel::kData] == marker + large);
  const base::MutexLock lock(mutex);
  std::size_t bytes = 0;
  for (const auto& [where, text] : seen) {
    bytes += text.size();
    for (const std::string& plain : {marker, std::string(20, 'M'), std::string("HQLWIRE"), std::string("hello of")})
      EXPECT_EQ(text.find(plain), std::string::npos) << plain;
  }
  EXPECT_GT(bytes, large.size());
}

// Somebody between two nodes, with a TLS connection to each.
class Relay {
 public:
  explicit Relay(std::string target) : target_(std::move(target)), server_([this](int fd, int) { serve(fd); }) {}
  [[nodiscard]] const std::string& address() const { return server_.address(); }
  [[nodiscard]] std::size_t understood() const { return understood_; }

 private:
  struct Side {
    int fd = -1;
    std::unique_ptr<net::TlsStream> stream;
    std::string to_send;
  };
  void serve(int client) {
    const int target = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    server_.own(target);
    const sockaddr_storage to = socket_address(target_);
    if (::connect(target, reinterpret_cast<const sockaddr*>(&to), sizeof(sockaddr_in)) != 0) return;
    Side left{client, std::move(*tls_->accept()), ""};
    Side right{target, std::move(*tls_->dial("127.0.0.1")), ""};
    bool good = read(right, left, {});
    while (good) {
      pollfd ends[] = {{left.fd, POLLIN, 0}, {right.fd, POLLIN, 0}};
      if (::poll(ends, 2, -1) < 0) break;
      if (ends[0].revents != 0) good = pump(left, right);
      if (good && ends[1].revents != 0) good = pump(right, left);
    }
    ::shutdown(client, SHUT_RDWR);
    ::shutdown(target, SHUT_RDWR);
  }
  bool pump(Side& from, Side& to) {
    Bytes bytes(std::size_t{64} << 10);
    const ssize_t count = ::recv(from.fd, bytes.data(), bytes.size(), 0);
    return count > 0 && read(from, to, ByteView(bytes).first(static_cast<std::size_t>(count)));
  }
  bool read(Side& from, Side& to, ByteView bytes) {
    const bool good = from.stream
                          ->receive(bytes,
                                    [&](ByteView plain) {
                                      understood_ += plain.size();
                                      to.to_send += base::text_of(plain);
                                      return true;
                                    })
                          .has_value();
    return flush(from) && flush(to) && good;
  }
  static bool flush(Side& side) {
    const ByteView plain = base::view_of(side.to_send);
    if (side.stream->ready() && !plain.empty()) {
      if (!side.stream->send({&plain, 1})) return false;
      side.to_send.clear();
    }
    const Bytes out = side.stream->take_output();
    return ::send(side.fd, out.data(), out.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(out.size());
  }

  const std::string target_;
  const std::shared_ptr<net::TlsContext> tls_ = self_signed();
  std::atomic<std::size_t> understood_{0};
  TestServer server_;
};

TEST(Tls, SomebodyInTheMiddle_GetsNowhere) {
  Node one({.id = 1, .tls = self_signed()});
  Node two({.id = 2, .tls = self_signed()});
  Relay relay(two.transport().address());
  one.start();
  two.start();
  two.set_peers({one.as_peer_at(kNowhere)});
  one.set_peers({two.as_peer_at(relay.address())});
  EXPECT_TRUE(two.recorder.wait_error(Code::kAuth, "or a man in the middle"));
  EXPECT_TRUE(one.recorder.wait_error(Code::kAuth, "or a man in the middle"));
  EXPECT_GT(relay.understood(), net::kGreetingSize);  // the relay did open both connections
  EXPECT_TRUE(one.recorder.events().empty());
  EXPECT_TRUE(two.recorder.events().empty());
}

TEST(Tls, NodeWithoutIt_IsRefusedAndBothNameTheKey) {
  for (const bool dialler_has_it : {true, false}) {
    SCOPED_TRACE(dialler_has_it);
    Node one({.id = 1, .tls = dialler_has_it ? self_signed() : nullptr});
    Node two({.id = 2, .tls = dialler_has_it ? nullptr : self_signed()});
    join(one, two);
    EXPECT_TRUE(one.recorder.wait_error(Code::kConfig, "set `tls_auto_certificates`"));
    EXPECT_TRUE(two.recorder.wait_error(Code::kConfig, "set `tls_auto_certificates`"));
    EXPECT_TRUE(one.recorder.events().empty());
    EXPECT_TRUE(two.recorder.events().empty());
  }
}

// A cluster that changes to TLS, node by node.
TEST(Tls, Optional_MeetsBothKinds) {
  Node plain({.id = 1});
  Node changing({.id = 2, .tls = self_signed(), .tls_optional = true});
  Node last({.id = 3});
  Node strict({.id = 4, .tls = self_signed()});
  for (Node* node : {&plain, &changing, &last, &strict}) node->start();
  plain.set_peers({changing.as_peer()});
  last.set_peers({changing.as_peer()});
  strict.set_peers({changing.as_peer()});
  changing.set_peers({plain.as_peer(), last.as_peer(), strict.as_peer()});
  for (const char* event : {"up 1", "up 3", "up 4"}) EXPECT_TRUE(changing.recorder.wait_event(event)) << event;
  EXPECT_TRUE(changing.recorder.errors().empty());
}

TEST(Tls, CertificateOfAnotherAuthorityTimeOrHost_IsRefusedByName) {
  const Authority ours("ours");
  const Authority theirs("theirs");
  {
    Node one({.id = 1, .tls = ours.context()});
    Node two({.id = 2, .tls = ours.context()});
    join(one, two);
    EXPECT_TRUE(one.recorder.wait_event("up 2"));
    EXPECT_TRUE(two.recorder.wait_event("up 1"));
  }
  const auto refused = [&](const std::shared_ptr<net::TlsContext>& tls, const std::string& by_dialler) {
    Node one({.id = 1, .tls = ours.context()});
    Node two({.id = 2, .tls = tls});
    join(one, two);
    EXPECT_TRUE(one.recorder.wait_error(Code::kAuth, by_dialler));
    EXPECT_TRUE(one.recorder.wait_error(Code::kAuth, "node 2"));
    EXPECT_TRUE(two.recorder.wait_error(Code::kAuth, "refuses the certificate of this node"));
  };
  refused(theirs.context({.name = "stranger"}), "(/CN=stranger) is refused: unable to get local issuer certificate");
  refused(ours.context({.host = "DNS:other.example"}), "is refused: IP address mismatch");
  // The acceptor asks too. A node without a certificate of the authority cannot come in from its own side either.
  Node one({.id = 1, .tls = self_signed()});
  Node two({.id = 2, .tls = ours.context()});
  join(one, two);
  EXPECT_TRUE(two.recorder.wait_error(Code::kAuth, "(/CN=node) is refused: self-signed certificate"));
  EXPECT_TRUE(one.recorder.wait_error(Code::kAuth, "refuses the certificate of this node: unknown CA"));
}

}  // namespace
}  // namespace net_test
