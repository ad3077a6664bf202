// Who comes to the door of a transport: peers, and strangers, of whom there may be 20,000 a second. Loop lane.
//
// - A turn of the loop takes a few connections only, and a stranger beyond kStrangersPerSecond is cut off before anything is computed for it.
// - Those from the hosts of our peers have slots of their own. The others share theirs, and one host gets only some of them.
// - Strangers on the host of a peer can keep that peer out if they forge greetings, or if the nodes speak TLS.
// - A peer that comes from a new host during a flood may not get in. This node then dials it, as always when it hears nothing (dialling.cc).
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

#include "base/os/posix_env.h"
#include "net/address.h"
#include "net/peer/transport_impl.h"

namespace net {
namespace {

// So the next turn of the loop reads a connection before it has to give way.
static_assert(Acceptor::kAcceptsPerTurn <= kGreetingMax / 2);
constexpr std::uint64_t kStrangersPerSecond = 200;
constexpr std::size_t kGreetingEachMax = 16;  // of one host

// The end of a connection that nobody is told about. Without the reset, the kernel would keep each for a minute.
void cut_off(int fd) {
  const linger at_once{1, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  ::close(fd);
}

std::string host_of(const sockaddr* address) {
  const std::string text = address_text(address);
  return text.substr(0, text.rfind(':'));
}

}  // namespace

void TcpTransport::Impl::note_host(Peer& peer, const sockaddr* address) { peer.hosts.insert(host_of(address)); }

bool TcpTransport::Impl::is_host_of_peer(const std::string& host) const {
  return std::any_of(peers_.begin(), peers_.end(),
                     [&](const auto& each) { return each.second.hosts.count(host) != 0; });
}

void TcpTransport::Impl::greet(int fd, const sockaddr* address) {
  Greeter greeter;
  greeter.host = host_of(address);
  greeter.stranger = !is_host_of_peer(greeter.host);
  if (greeter.stranger && !may_greet_stranger()) {
    cut_off(fd);
    return tell_of_strangers("too many came at once");
  }
  auto tag = tag_digest();
  if (!tag) return cut_off(fd);
  auto tls = options_.tls ? options_.tls->accept() : Connection::Tls();
  if (!tls) {
    cut_off(fd);
    return report({}, tls.error());
  }
  auto connection = Connection::accept(lane_, *this, Handshake::accept(identity(), *tag), fd, address, std::move(*tls));
  if (!connection) return report({}, connection.error());
  greeter.connection = std::move(*connection);
  make_slot(greeter);
  greeting_.push_back(std::move(greeter));
}

bool TcpTransport::Impl::may_greet_stranger() {
  const base::Micros time = base::posix_env().now();
  if (time - strangers_.since >= base::kSecond) {
    strangers_.since = time;
    strangers_.greeted = 0;
  }
  return ++strangers_.greeted <= kStrangersPerSecond;
}

// The oldest of its kind gives way.
void TcpTransport::Impl::make_slot(const Greeter& to) {
  const auto keep = [&](std::size_t count, const auto& which) {
    while (static_cast<std::size_t>(std::count_if(greeting_.begin(), greeting_.end(), which)) > count) {
      const auto oldest = std::find_if(greeting_.begin(), greeting_.end(), which);
      oldest->connection->close();
      greeting_.erase(oldest);
    }
  };
  if (to.stranger) {
    keep(kGreetingEachMax - 1, [&](const Greeter& each) { return each.stranger && each.host == to.host; });
    keep(kGreetingMax - 1, [](const Greeter& each) { return each.stranger; });
  } else {
    // A peer greets at once, but its proof takes round trips. Silent connections must not push it out meanwhile.
    keep(kGreetingMax - 1, [](const Greeter& each) { return !each.stranger && !each.connection->peer().from; });
    keep(kGreetingMax, [](const Greeter& each) { return !each.stranger && each.connection->peer().from; });
  }
}

// They are counted, and told once in a while. Their errors are nothing that an operator could repair.
void TcpTransport::Impl::tell_of_strangers(const std::string& last) {
  ++strangers_.refused;
  const base::Micros time = base::posix_env().now();
  if (strangers_.told_at != 0 && time - strangers_.told_at < kReportAgainTime) return;
  strangers_.told_at = time;
  if (options_.on_strangers)
    options_.on_strangers(std::to_string(strangers_.refused) +
                          " unauthenticated connections were refused since the start; the last one: " + last);
}

}  // namespace net
