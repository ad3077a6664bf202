// How TcpTransport dials: address, look-up of names, the loopback rule, two connections, growing pauses. Loop lane.
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>

#include <algorithm>

#include "base/os/posix_env.h"
#include "net/address.h"
#include "net/peer/transport_impl.h"

namespace net {

// A name look-up on one of libuv's threads. It cannot be cancelled, so it may end after the transport was destroyed.
struct TcpTransport::Impl::Lookup {
  uv_getaddrinfo_t request{};
  LoopLane* lane = nullptr;
  std::weak_ptr<Impl> impl;
  base::NodeId id;
  std::uint64_t generation = 0;
};

// An address whose node is not known gets a number until its node has said who it is.
std::vector<base::PeerAddress> TcpTransport::Impl::with_ids(const std::vector<base::PeerAddress>& list) {
  std::vector<base::PeerAddress> out;
  for (base::PeerAddress address : list) {
    if (!address.id)
      address.id = ids_.try_emplace(address.raft_addr, base::NodeId(kUnnamed + ids_.size())).first->second;
    const auto same = [&address](const base::PeerAddress& other) { return other.id == address.id; };
    if (const auto known = std::find_if(out.begin(), out.end(), same); known == out.end())
      out.push_back(std::move(address));
    else if (known->other_addr.empty() && known->raft_addr != address.raft_addr)
      known->other_addr = address.raft_addr;
  }
  return out;
}

// Only now is it known with whom the session is to be made, and whether there is one.
void TcpTransport::Impl::found_id(base::NodeId unnamed, base::NodeId id) {
  Peer& asked = peers_.at(unnamed);
  const base::PeerAddress address{id, asked.address.raft_addr, {}};
  drop_session(asked);
  peers_.erase(unnamed);
  ids_[address.raft_addr] = id;
  Peer& peer = peers_[id];
  if (peer.address.raft_addr.empty()) {
    peer.address = address;
  } else if (peer.address.other_addr.empty() && peer.address.raft_addr != address.raft_addr) {
    peer.address.other_addr = address.raft_addr;  // it is in the list by its id as well, and has moved
  } else {
    return;
  }
  peer.guest = false;
  if (peer.idle()) dial_after(peer, 0);
}

void TcpTransport::Impl::dial_soon(Peer& peer) {
  peer.delay = kDialDelayMin;
  dial_after(peer, yields(peer) ? kYieldTime : 0);
}

// Waits between half and all of the current delay, so that nodes which
// lost each other at the same moment do not all dial at the same moment.
void TcpTransport::Impl::dial_later(Peer& peer) {
  const base::Micros delay = random_.between(peer.delay / 2, peer.delay);
  peer.delay = std::min(peer.delay * 2, kDialDelayMax);
  dial_after(peer, delay + (yields(peer) ? kYieldTime : 0));
}

// At once after a stable session. Sessions that keep breaking back off.
void TcpTransport::Impl::dial_again(Peer& peer) {
  const base::Micros delay = peer.delay - kDialDelayMin;
  peer.delay = std::min(peer.delay * 2, kDialDelayMax);
  peer.called_at = 0;  // its replacement may not know this node
  dial_after(peer, random_.between(delay / 2, delay) + (yields(peer) ? kRedialYieldTime : 0));
}

// The lower id has had its time to dial first.
void TcpTransport::Impl::dial_absent(Peer& peer) {
  const base::Micros longest = yields(peer) ? kAbsentDelayMax : std::min(peer.delay, kAbsentDelayMax);
  peer.delay = std::min(peer.delay * 2, kAbsentDelayMax);
  dial_after(peer, random_.between(longest / 2, longest));
}

void TcpTransport::Impl::dial_after(Peer& peer, base::Micros delay) {
  if (peer.address.raft_addr.empty()) return;  // a guest: it comes again by itself
  const std::uint64_t generation = ++peer.dial_generation;
  const base::NodeId id = peer.address.id;
  const std::weak_ptr<Impl> weak = weak_from_this();
  lane_.post_at(base::posix_env().now() + delay, [weak, id, generation] {
    const auto impl = weak.lock();
    if (!impl || impl->stopped_) return;
    Peer* const found = impl->find(id);
    if (found == nullptr || found->dial_generation != generation || !found->idle()) return;
    const base::Micros called = base::posix_env().now() - found->called_at;
    if (impl->yields(*found) && found->called_at != 0 && called < 2 * kDialDelayMax) return impl->dial_later(*found);
    impl->dial(*found);
  });
}

void TcpTransport::Impl::dial(Peer& peer) {
  // Once from the list, once as the others say: a new address and an old one.
  const bool other = !peer.address.other_addr.empty() && (peer.tries++ % 2) == 1;
  auto address = parse_address(other ? peer.address.other_addr : peer.address.raft_addr,
                               "nodes: the Raft address of node " + std::to_string(peer.address.id.value));
  if (!address) return dial_failed(peer, address.error());
  peer.host = address->host;
  if (const auto numeric = numeric_address(*address))
    return connect(peer, reinterpret_cast<const sockaddr*>(&*numeric));
  look_up(peer, address->host, address->port);
}

void TcpTransport::Impl::look_up(Peer& peer, const std::string& host, std::uint16_t port) {
  auto lookup = std::make_unique<Lookup>();
  lookup->request.data = lookup.get();
  lookup->lane = &lane_;
  lookup->impl = weak_from_this();
  lookup->id = peer.address.id;
  lookup->generation = peer.dial_generation;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  const int rc = uv_getaddrinfo(
      lane_.loop(), &lookup->request,
      [](uv_getaddrinfo_t* request, int status, addrinfo* list) {
        const std::unique_ptr<Lookup> done(static_cast<Lookup*>(request->data));
        const std::shared_ptr<Impl> impl = done->impl.lock();
        if (impl) {
          done->lane->guard([&] {
            std::vector<sockaddr_storage> addresses;
            for (const addrinfo* each = list; each != nullptr; each = each->ai_next) {
              if (each->ai_family != AF_INET && each->ai_family != AF_INET6) continue;
              ::memcpy(&addresses.emplace_back(), each->ai_addr, each->ai_addrlen);
            }
            impl->found(done->id, done->generation, status, addresses);
          });
        }
        uv_freeaddrinfo(list);
      },
      host.c_str(), std::to_string(port).c_str(), &hints);
  if (rc != 0)
    return dial_failed(peer, base::make_error(base::Code::kIo, "cannot look up " + host + ": " + uv_strerror(rc)));
  static_cast<void>(lookup.release());  // the callback deletes it
}

void TcpTransport::Impl::found(base::NodeId id, std::uint64_t generation, int status,
                               const std::vector<sockaddr_storage>& addresses) {
  if (stopped_) return;
  Peer* const peer = find(id);
  if (peer == nullptr || peer->dial_generation != generation || !peer->idle()) return;
  if (status != 0 || addresses.empty()) {
    return dial_failed(*peer,
                       base::make_error(base::Code::kIo, "cannot look up \"" + peer->address.raft_addr + "\" of node " +
                                                             std::to_string(id.value) + ": " + uv_strerror(status)));
  }
  for (const sockaddr_storage& each : addresses) note_host(*peer, reinterpret_cast<const sockaddr*>(&each));
  connect(*peer, reinterpret_cast<const sockaddr*>(&addresses[peer->attempts++ % addresses.size()]));
}

void TcpTransport::Impl::connect(Peer& peer, const sockaddr* address) {
  const std::string number = std::to_string(peer.address.id.value);
  if (options_.secret_raft.empty() && !is_loopback(address)) {
    return dial_failed(peer, base::make_error(base::Code::kConfig,
                                              "nodes: node " + number + " at \"" + peer.address.raft_addr +
                                                  "\" is not on this machine; without `secret_raft` only loopback "
                                                  "addresses are dialled: set `secret_raft` to the same 16 or more "
                                                  "random characters on all nodes"));
  }
  auto tag = tag_digest();
  if (!tag) return dial_failed(peer, tag.error());
  const std::uint64_t session = next_session_++;
  const bool named = peer.address.id.value < kUnnamed;
  const base::NodeId to = named ? peer.address.id : base::NodeId{};
  peer.dialled = true;
  for (const base::Channel channel : {base::Channel::kControl, base::Channel::kData}) {
    if (!named && channel == base::Channel::kData) break;  // it ends when the id is known
    auto tls = tls_to(peer);
    if (!tls) return dial_failed(peer, tls.error());
    auto connection = Connection::dial(lane_, *this, Handshake::dial(identity_for(peer), *tag, to, channel, session),
                                       address, std::move(*tls));
    if (!connection) return dial_failed(peer, connection.error());
    peer.channels[channel_slot(channel)] = std::move(*connection);
  }
}

Identity TcpTransport::Impl::identity_for(const Peer& peer) const {
  Identity self = identity();
  if (peer.only_secret > 1) self.secret = self.other_secrets[peer.only_secret - 2];
  if (peer.only_secret > 0) self.other_secrets.clear();
  return self;
}

// A node of release 0.4 refuses several proofs at once. False: every secret has been tried alone.
bool TcpTransport::Impl::dial_with_next_secret(Peer& peer) {
  const std::size_t count = options_.other_secrets.size() + 1;
  peer.only_secret = count > 1 && peer.only_secret < count ? peer.only_secret + 1 : 0;
  if (peer.only_secret == 0) return false;
  drop_session(peer);
  dial_after(peer, 0);
  return true;
}

base::Result<Connection::Tls> TcpTransport::Impl::tls_to(const Peer& peer) {
  if (!options_.tls || peer.without_tls) return Connection::Tls();
  return options_.tls->dial(peer.host);
}

void TcpTransport::Impl::dial_failed(Peer& peer, const base::Error& error) {
  drop_session(peer);
  dial_later(peer);
  if (is_news(peer, error)) report(peer.address.id, error);
}

}  // namespace net
