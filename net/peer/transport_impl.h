// The inside of TcpTransport: peers, their sessions, dialling, the
// listener. Private to net/peer/tcp_transport.cc, net/peer/accepting.cc and net/peer/dialling.cc.
// Loop lane only, except last_error() and round_trips().
#pragma once

#include <uv.h>

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "base/transport.h"
#include "net/acceptor.h"
#include "net/loop_lane.h"
#include "net/peer/connection.h"
#include "net/peer/handshake.h"
#include "net/peer/tcp_transport.h"

namespace net {

inline constexpr base::Micros kDialDelayMin = 50 * base::kMillisecond;
inline constexpr base::Micros kDialDelayMax = 2 * base::kSecond;
// For a peer whose address takes no connection. Its replacement waits only briefly for our call (node/cluster/first_start_wait.h).
inline constexpr base::Micros kAbsentDelayMax = 500 * base::kMillisecond;
// The higher id leaves the lower one so much time to dial, after a start and after a refusal.
inline constexpr base::Micros kYieldTime = base::kSecond;
// The same after a broken connection. Both sides need to know soon whether the other has ended.
inline constexpr base::Micros kRedialYieldTime = 10 * base::kMillisecond;
// A connection has stalled when it is quiet for this time, and then for this many pings that the other connection answers.
inline constexpr base::Micros kQuietTime = 500 * base::kMillisecond;
inline constexpr int kStalledPings = 4;
// After a session that lived this long, dialling begins again with the shortest pause.
inline constexpr base::Micros kStableTime = base::kSecond;
inline constexpr base::Micros kHandshakeTime = 5 * base::kSecond;  // for both channels of a session
inline constexpr base::Micros kProbeTime = base::kSecond;
// How many reasons are reported for one peer and error code until it is
// up. The peer chooses these texts; they must not fill the host's log.
inline constexpr std::size_t kReasonsMax = 8;
// For strangers, who are never "up again".
inline constexpr base::Micros kReportAgainTime = 60 * base::kSecond;
// Refused connections that the peer has not closed yet. If there are more, the oldest is closed.
inline constexpr std::size_t kLingeringMax = 64;
// Accepted connections that have not proved who they are: of strangers; from the hosts of peers as many before their greeting, and as many
// after it. If there are more, the oldest is closed.
inline constexpr std::size_t kGreetingMax = 64;
inline constexpr std::size_t kGuestsMax = 64;
// A peer whose id is not known yet has a number from here on.
inline constexpr std::uint64_t kUnnamed = std::uint64_t{1} << 32;

class TcpTransport::Impl final : public ConnectionOwner, public std::enable_shared_from_this<TcpTransport::Impl> {
 public:
  Impl(LoopLane& lane, TransportOptions options, int listener_fd, std::string address);
  ~Impl() override;

  void start(base::TransportHandler& handler);
  void set_peers(const std::vector<base::PeerAddress>& wanted);
  bool send(base::NodeId id, base::Channel channel, base::SharedBytes frame);
  void flush();
  void disconnect(base::NodeId id);
  void set_secrets(std::string secret_raft, std::vector<std::string> other_secrets);
  void stop();
  [[nodiscard]] bool is_up(base::NodeId id) const;
  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] LoopLane& lane() { return lane_; }
  [[nodiscard]] std::optional<base::Error> last_error() const;
  [[nodiscard]] std::map<base::NodeId, base::Micros> round_trips() const;

  base::Bytes hello_for(base::Channel channel) override;
  void on_authenticated(Connection& connection) override;
  void on_ready(Connection& connection) override;
  void on_application_frame(Connection& connection, base::ByteView frame) override;
  void on_broken(Connection& connection, const ConnectionError& error) override;
  void on_lingering(Connection& connection) override;
  void want_flush(Connection& connection) override;
  void want_reading(Connection& connection) override;

 private:
  struct Peer {
    base::PeerAddress address;
    bool guest = false;                                   // in no list: forgotten when its session ends
    bool dialled = false;                                 // the present session, by this node
    std::array<std::shared_ptr<Connection>, 2> channels;  // by channel_slot()
    enum class Phase : std::uint8_t { kDown, kComingUp, kUp } phase = Phase::kDown;
    base::Micros up_since = 0;
    base::Micros probe_began = 0;  // 0: there is no doubt that it lives
    int one_sided = 0;             // ticks in a row at which only one of the connections was quiet
    base::Micros delay = kDialDelayMin;
    std::set<std::string> hosts;        // from which it may come: its addresses, and where it came from
    std::uint64_t dial_generation = 0;  // older look-ups and timers are void
    std::size_t attempts = 0;           // which of several addresses is next
    std::size_t tries = 0;              // of both addresses
    std::string host;                   // of the address that is dialled now
    bool without_tls = false;           // the next attempt: the peer does not speak it
    std::size_t only_secret = 0;        // the next attempt proves only this secret, from 1; 0: all
    base::Micros called_at = 0;         // when it, or somebody in its name, last dialled
    std::vector<std::pair<base::Channel, base::SharedBytes>> early;  // sent by the handler inside its on_up
    [[nodiscard]] bool idle() const { return !channels[0] && !channels[1]; }
  };
  // An accepted connection whose peer has not proved who it is.
  struct Greeter {
    std::shared_ptr<Connection> connection;
    std::string host;
    bool stranger = false;  // no host of a peer
  };
  struct Strangers {
    base::Micros since = 0;     // of `greeted`
    std::uint64_t greeted = 0;  // within a second
    std::uint64_t refused = 0;  // since the start
    base::Micros told_at = 0;
  };
  struct Lookup;

  static std::size_t channel_slot(base::Channel channel) { return channel == base::Channel::kControl ? 0 : 1; }
  Peer* find(base::NodeId id);
  Peer* peer_of(const Connection& connection);
  void want_end_of_turn();
  void end_of_turn();
  void tick();

  // The door (accepting.cc).
  void greet(int fd, const sockaddr* address);
  void make_slot(const Greeter& to);
  bool may_greet_stranger();
  void tell_of_strangers(const std::string& last);
  static void note_host(Peer& peer, const sockaddr* address);
  [[nodiscard]] bool is_host_of_peer(const std::string& host) const;
  std::vector<Greeter>::iterator greeter_of(const Connection& connection);
  [[nodiscard]] base::Micros tick_time() const { return options_.dead_time / 50; }  // each tick pings
  void check_stall(Peer& peer, base::Micros time);
  [[nodiscard]] static base::Error stall_of(const Peer& peer);
  void check_silence(Peer& peer, base::Micros time);
  void measure_round_trips(base::Micros time);
  base::Result<Digest> tag_digest();
  [[nodiscard]] Identity identity() const;
  [[nodiscard]] Encryption encryption() const {
    if (!options_.tls) return Encryption::kPlain;
    return options_.tls_optional ? Encryption::kEither : Encryption::kTls;
  }

  // Sessions.
  void admit(const std::shared_ptr<Connection>& connection);
  void take_call(const std::shared_ptr<Connection>& connection) const;
  [[nodiscard]] bool accepts(const std::string& secret) const;
  Peer* guest(base::NodeId id);
  // False: the own call of this moment counts, and theirs is refused.
  bool give_way(Peer& peer);
  void ask_for_sign_of_life(Peer& peer);
  void come_up(base::NodeId id);
  void drop_session(Peer& peer);
  void break_session(Peer& peer, const base::Error& error);
  void tell_down(base::NodeId id);
  void deliver_downs();

  // Dialling (dialling.cc).
  // The other one is the first to dial.
  [[nodiscard]] bool yields(const Peer& peer) const { return peer.address.id < options_.self.id; }
  // A guest comes and goes as it likes, and that the lower id cannot be reached from here matters only when it does not
  // reach this node either.
  [[nodiscard]] bool is_news(const Peer& peer, const base::Error& error) const {
    return error.code != base::Code::kIo || (!peer.guest && !yields(peer));
  }
  [[nodiscard]] std::vector<base::PeerAddress> with_ids(const std::vector<base::PeerAddress>& list);
  void found_id(base::NodeId unnamed, base::NodeId id);
  void dial_soon(Peer& peer);
  void dial_later(Peer& peer);
  void dial_again(Peer& peer);
  void dial_absent(Peer& peer);
  void dial_after(Peer& peer, base::Micros delay);
  void dial(Peer& peer);
  void look_up(Peer& peer, const std::string& host, std::uint16_t port);
  void found(base::NodeId id, std::uint64_t generation, int status, const std::vector<sockaddr_storage>& addresses);
  void connect(Peer& peer, const sockaddr* address);
  [[nodiscard]] Identity identity_for(const Peer& peer) const;
  bool dial_with_next_secret(Peer& peer);
  base::Result<Connection::Tls> tls_to(const Peer& peer);
  void dial_failed(Peer& peer, const base::Error& error);

  // Reports an error to on_error, unless it was reported before. `reason` tells
  // different errors with the same code apart. Give it when the message also has a part
  // that changes, such as the port of a connection. Empty: the message is the reason.
  void report(base::NodeId about, const base::Error& error, const std::string& reason = {});

  LoopLane& lane_;
  TransportOptions options_;
  const std::string address_;
  int listener_fd_;
  std::optional<Acceptor> acceptor_;
  base::TransportHandler* handler_ = nullptr;
  bool stopped_ = false;
  std::map<base::NodeId, Peer> peers_;
  std::map<std::string, base::NodeId> ids_;  // of addresses that were given without one
  std::vector<Greeter> greeting_;            // oldest first
  Strangers strangers_;
  std::vector<std::shared_ptr<Connection>> to_flush_;
  std::vector<std::shared_ptr<Connection>> to_read_;
  bool end_of_turn_wanted_ = false;
  std::vector<std::weak_ptr<Connection>> lingering_;  // oldest first
  std::vector<base::NodeId> downs_;
  std::uint64_t next_session_ = 1;
  base::Random random_;
  base::Micros tick_at_ = 0;
  base::Micros resumed_at_ = 0;  // when this process last continued after a stop: silence before that proves nothing
  struct Reported {
    base::Micros at = 0;
    std::vector<std::string> reasons;
  };
  std::map<std::pair<base::NodeId, base::Code>, Reported> reported_;  // of a peer: until it is up

  mutable base::Mutex error_mutex_;
  std::optional<base::Error> last_error_ GUARDED_BY(error_mutex_);
  mutable base::Mutex round_trips_mutex_;
  std::map<base::NodeId, base::Micros> round_trips_ GUARDED_BY(round_trips_mutex_);
};

}  // namespace net
