// TcpTransport: the base::Transport between real processes, over TCP with the handshake of R18 (docs/internals/formats.md,
// "Wire"). Caller: node/. listen() from any thread, everything else and every callback on the loop lane.
//
// A pair of nodes has one *session*: a control and a data connection, both dialled by the same node.
// - The node with the lower id dials first. The other one dials only when it has heard nothing for a while: the lower
//   one may not know its address (a node that is new, or has moved). If both dial at once, the lower id's session stays.
// - A node that is in no list of ours is a *guest*. The handler decides whether it may stay (on_up).
// - The dialler numbers its attempts. A higher number from the same
//   process replaces an older session whose end was not noticed yet.
// - on_up is called when both channels are accepted; on_down when either breaks, and then both connections are closed.
// - Another process (another boot nonce) may come with the id of a peer that is up. It is
//   refused, and the older one is asked for a sign of life. If that one stays silent for
//   kProbeTime, its session is dropped, and the next attempt of the newcomer succeeds.
// - A peer that sends nothing for TransportOptions::dead_time, although it is
//   pinged, counts as gone. Exception: while it takes a frame that fills the
//   kernel's buffer, however slowly, because our questions then wait behind that frame.
// - A connection that carries nothing while the other one works has stalled. The session is replaced within 1.5 s.
// - After a broken session both nodes dial at once. If nobody listens there, the handler gets on_gone.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/transport.h"
#include "net/loop_lane.h"
#include "net/tls/tls_context.h"

namespace net {

inline constexpr std::uint16_t kWireVersion = 1;
inline constexpr std::size_t kSecretSizeMin = 16;  // characters

// A request of net/peer/call.h, whose caller has proved its secret.
struct IncomingCall {
  std::uint64_t token = 0;  // 0: the caller has secret_raft
  base::Bytes request;      // hostile input (R18)
  std::string remote;       // "host:port"
};
// On the loop lane, like `answer`. The connection ends 5 s after it began.
using CallHandler = std::function<void(const IncomingCall& call, std::function<void(base::Bytes)> answer)>;

struct TransportOptions {
  base::Member self;
  std::uint64_t boot_nonce = 0;  // random per start of the process
  // "host:port"; with port 0 the system chooses a free one. Names are looked up once, in listen().
  std::string listen;
  // Empty: this node listens on, and dials, loopback addresses only.
  std::string secret_raft;
  std::vector<std::string> other_secrets;  // accepted too, during a rotation; fewer than kSecretsMax
  // On the loop lane: the caller had no valid token, or for token 0 no secret_raft. May be empty.
  std::function<void(std::uint64_t token, const std::string& remote)> on_wrong_call;
  CallHandler on_call;  // empty: calls are refused
  // What both sides must have in common: the cluster id, or the hash
  // of the `nodes` list. Called on the loop lane for every handshake.
  std::function<base::Bytes()> cluster_tag;
  std::shared_ptr<TlsContext> tls;  // null: plain. Shared with whoever changes the certificates
  // With `tls`: peers that do not speak it are let in, and dialled without it when they say so.
  // Meanwhile somebody between two nodes can make them speak plain.
  bool tls_optional = false;
  std::uint16_t version = kWireVersion;
  base::Micros dead_time = 10 * base::kSecond;
  // Called on the loop lane with every error that an operator should
  // see; each reason once until the peer is up again. May be empty:
  // last_error() always has the newest.
  std::function<void(const base::Error&)> on_error;
  // The same for connections of others than peers, which are no error of this node: how many there were, once a minute at most.
  std::function<void(const std::string& text)> on_strangers;
};

// Errors: kConfig, naming the key and the fix.
base::Status check_secret(const std::string& secret_raft);

class TcpTransport final : public base::Transport {
 public:
  // Binds and listens; accepts connections from start() on. The lane must outlive the transport.
  // Any thread except the loop's, because a host name is looked up here. Errors:
  // kConfig (address or secret), kAddress (in use, not local, no permission).
  static base::Result<std::unique_ptr<TcpTransport>> listen(LoopLane& lane, TransportOptions options);
  // Calls stop().
  ~TcpTransport() override;

  void start(base::TransportHandler& handler) override;
  void set_peers(const std::vector<base::PeerAddress>& peers) override;
  bool send(base::NodeId peer, base::Channel channel, base::SharedBytes frame) override;
  // on_down follows in a task of its own, never inside this
  // call. The same holds for the peers that set_peers() removes.
  void flush() override;
  void disconnect(base::NodeId peer) override;

  // On the loop lane. A session that rests on a secret which is not accepted any more is made again.
  void set_secrets(std::string secret_raft, std::vector<std::string> other_secrets);

  // Closes everything; after it no callback is called. On the lane it does so at
  // once; another thread waits for the lane. Call it before the lane's own stop().
  // Idempotent.
  void stop();

  // "host:port" with the port that is really bound. Any thread.
  [[nodiscard]] const std::string& address() const;
  [[nodiscard]] bool is_up(base::NodeId peer) const;
  // The newest error that was reported. Any thread.
  [[nodiscard]] std::optional<base::Error> last_error() const;
  // The recent round trip to each peer that has been up for some seconds. A peer answers without its disk. Any thread.
  [[nodiscard]] std::map<base::NodeId, base::Micros> round_trips() const;

 private:
  class Impl;
  explicit TcpTransport(std::shared_ptr<Impl> impl);
  // Shared with tasks on the lane and running look-ups, which hold it weakly.
  std::shared_ptr<Impl> impl_;
};

}  // namespace net
