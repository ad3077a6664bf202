// Sessions with peers: who dials, which attempt counts, when a peer is up; see net/peer/tcp_transport.h. Loop lane.
#include "net/peer/tcp_transport.h"

#include <unistd.h>

#include <algorithm>
#include <future>

#include "base/check.h"
#include "base/os/descriptors.h"
#include "base/os/posix_env.h"
#include "net/address.h"
#include "net/listener.h"
#include "net/peer/transport_impl.h"

namespace net {
namespace {

using base::now;

std::string node_text(base::NodeId id) { return "node " + std::to_string(id.value); }
std::string node_text(const base::PeerAddress& address) {
  return address.id.value < kUnnamed ? node_text(address.id) : "the node at \"" + address.raft_addr + "\"";
}

}  // namespace

base::Status check_secret(const std::string& secret_raft) {
  if (secret_raft.empty() || secret_raft.size() >= kSecretSizeMin) return base::ok();
  return base::make_error(base::Code::kConfig,
                          "secret_raft: " + std::to_string(secret_raft.size()) +
                              " characters are too few to keep an attacker out; use 16 or more random ones, such "
                              "as the output of `openssl rand -hex 16`, the same on all nodes");
}

TcpTransport::Impl::Impl(LoopLane& lane, TransportOptions options, int listener_fd, std::string address)
    : lane_(lane),
      options_(std::move(options)),
      address_(std::move(address)),
      listener_fd_(listener_fd),
      random_(base::posix_env().random()) {}

TcpTransport::Impl::~Impl() {
  if (listener_fd_ >= 0) base::close_tracked(listener_fd_);
}

void TcpTransport::Impl::start(base::TransportHandler& handler) {
  CHECK(lane_.is_current());
  CHECK(handler_ == nullptr);
  if (stopped_) return;
  handler_ = &handler;
  acceptor_.emplace(
      lane_, std::exchange(listener_fd_, -1), [this](int fd, const sockaddr* peer) { greet(fd, peer); },
      [this](const base::Error& why) { report({}, why); });
  tick();
}

void TcpTransport::Impl::stop() {
  if (std::exchange(stopped_, true)) return;
  for (auto& [id, peer] : peers_) drop_session(peer);
  peers_.clear();
  for (const Greeter& each : std::exchange(greeting_, {})) each.connection->close();
  for (const auto& weak : std::exchange(lingering_, {})) {
    if (const auto connection = weak.lock()) connection->close();
  }
  to_flush_.clear();
  to_read_.clear();
  downs_.clear();
  acceptor_.reset();
}

// ---- peers ----

TcpTransport::Impl::Peer* TcpTransport::Impl::find(base::NodeId id) {
  const auto found = peers_.find(id);
  return found == peers_.end() ? nullptr : &found->second;
}

TcpTransport::Impl::Peer* TcpTransport::Impl::peer_of(const Connection& connection) {
  for (auto& [id, peer] : peers_) {
    for (const auto& channel : peer.channels) {
      if (channel.get() == &connection) return &peer;
    }
  }
  return nullptr;
}

void TcpTransport::Impl::set_peers(const std::vector<base::PeerAddress>& list) {
  CHECK(lane_.is_current());
  CHECK(handler_ != nullptr);
  if (stopped_) return;
  const std::vector<base::PeerAddress> wanted = with_ids(list);
  for (auto each = peers_.begin(); each != peers_.end();) {
    const bool keep = each->second.guest || std::any_of(wanted.begin(), wanted.end(),
                                                        [&](const auto& address) { return address.id == each->first; });
    if (!keep) drop_session(each->second);
    each = keep ? std::next(each) : peers_.erase(each);
  }
  for (const base::PeerAddress& address : wanted) {
    CHECK(address.id != options_.self.id);
    CHECK(address.id);
    auto [at, added] = peers_.try_emplace(address.id);
    Peer& peer = at->second;
    const bool moved = !added && peer.address != address;
    peer.address = address;
    peer.guest = false;
    for (const std::string& text : {address.raft_addr, address.other_addr})
      if (const auto parsed = parse_address(text, "nodes"))
        if (const auto numeric = numeric_address(*parsed))
          note_host(peer, reinterpret_cast<const sockaddr*>(&*numeric));
    if (added || (moved && peer.idle())) dial_soon(peer);
  }
}

bool TcpTransport::Impl::send(base::NodeId id, base::Channel channel, base::SharedBytes frame) {
  CHECK(lane_.is_current());
  CHECK(frame != nullptr);
  Peer* const peer = find(id);
  if (peer == nullptr || peer->phase == Peer::Phase::kDown) return false;
  const std::size_t size_max = payload_size_max(FrameKind::kApplication, channel);
  if (frame->size() > size_max) {
    report(id, base::make_error(base::Code::kTooLarge, "a frame of " + std::to_string(frame->size()) + " bytes for " +
                                                           node_text(id) + ", limit " + std::to_string(size_max)));
    return false;
  }
  if (peer->phase == Peer::Phase::kComingUp) {
    peer->early.emplace_back(channel, std::move(frame));
    return true;
  }
  return peer->channels[channel_slot(channel)]->send(std::move(frame));
}

void TcpTransport::Impl::disconnect(base::NodeId id) {
  CHECK(lane_.is_current());
  Peer* const peer = find(id);
  if (peer == nullptr || peer->idle()) return;
  drop_session(*peer);
  dial_later(*peer);
}

bool TcpTransport::Impl::is_up(base::NodeId id) const {
  const auto found = peers_.find(id);
  return found != peers_.end() && found->second.phase == Peer::Phase::kUp;
}

// ---- the loop ----

void TcpTransport::Impl::want_flush(Connection& connection) {
  to_flush_.push_back(connection.shared_from_this());
  want_end_of_turn();
}
void TcpTransport::Impl::on_lingering(Connection& connection) {
  lingering_.erase(
      std::remove_if(lingering_.begin(), lingering_.end(), [](const auto& weak) { return weak.expired(); }),
      lingering_.end());
  lingering_.push_back(connection.weak_from_this());
  // Strangers must not use up the descriptors of this process, which also belong to the host.
  if (lingering_.size() <= kLingeringMax) return;
  const auto oldest = lingering_.front().lock();
  lingering_.erase(lingering_.begin());
  if (oldest) oldest->close();
}
void TcpTransport::Impl::want_reading(Connection& connection) {
  to_read_.push_back(connection.shared_from_this());
  want_end_of_turn();
}

void TcpTransport::Impl::want_end_of_turn() {
  if (std::exchange(end_of_turn_wanted_, true)) return;
  lane_.at_end_of_turn([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->end_of_turn();
  });
}

// Sends everything that was queued in this turn of the loop, with
// one write per connection. A long frame continues in the next turn.
void TcpTransport::Impl::end_of_turn() {
  end_of_turn_wanted_ = false;
  for (const auto& connection : std::exchange(to_read_, {})) connection->restart_reading();
  flush();
}

void TcpTransport::Impl::flush() {
  for (const auto& connection : std::exchange(to_flush_, {})) connection->flush();
}

void TcpTransport::Impl::tick() {
  if (stopped_) return;
  const base::Micros time = now();
  if (tick_at_ != 0 && time > tick_at_ + options_.dead_time / 5) resumed_at_ = time;
  tick_at_ = time + tick_time();
  const std::weak_ptr<Impl> weak = weak_from_this();
  lane_.post_at(tick_at_, [weak] {
    if (const auto impl = weak.lock()) impl->tick();
  });
  // Closes connections that have not finished their greeting in time, however slowly their bytes arrive.
  while (!greeting_.empty() && time > greeting_.front().connection->begun_at() + kHandshakeTime) {
    greeting_.front().connection->close();
    greeting_.erase(greeting_.begin());
  }
  std::erase_if(peers_, [](const auto& each) { return each.second.guest && each.second.idle(); });
  for (auto& [id, peer] : peers_) {
    check_silence(peer, time);
    check_stall(peer, time);
  }
  measure_round_trips(time);
}

// On the control channel, where no data is queued before the ping.
void TcpTransport::Impl::measure_round_trips(base::Micros time) {
  std::map<base::NodeId, base::Micros> measured;
  for (const auto& [id, peer] : peers_) {
    if (peer.phase != Peer::Phase::kUp) continue;
    const Connection& control = *peer.channels[channel_slot(base::Channel::kControl)];
    if (const auto median = control.round_trips().median(time)) measured[id] = *median;
  }
  const base::MutexLock lock(round_trips_mutex_);
  round_trips_ = std::move(measured);
}

std::map<base::NodeId, base::Micros> TcpTransport::Impl::round_trips() const {
  const base::MutexLock lock(round_trips_mutex_);
  return round_trips_;
}

void TcpTransport::Impl::check_silence(Peer& peer, base::Micros time) {
  for (const auto& channel : peer.channels) {
    if (!channel) continue;
    if (peer.phase == Peer::Phase::kDown) {
      if (time <= std::max(channel->begun_at(), resumed_at_) + kHandshakeTime) continue;
      return break_session(
          peer, base::make_error(base::Code::kIo, node_text(peer.address) + " does not finish the handshake"));
    }
    const base::Micros silence = time - std::max({channel->last_received(), channel->last_drained(), resumed_at_});
    const bool probed = peer.probe_began != 0 && channel->channel() == base::Channel::kControl;
    if (probed && channel->last_received() > peer.probe_began) peer.probe_began = 0;
    const bool no_answer =
        probed && peer.probe_began != 0 && time > std::max(peer.probe_began, resumed_at_) + kProbeTime;
    if (silence > options_.dead_time || no_answer) {
      return break_session(peer, base::make_error(base::Code::kIo, node_text(peer.address) + " does not answer"));
    }
    channel->ping();
  }
}

// The peer's pings arrive also while a long frame of ours fills the link. An earlier release sends none then.
// Ticks are counted, so that a pause of this process proves nothing.
void TcpTransport::Impl::check_stall(Peer& peer, base::Micros time) {
  if (peer.phase != Peer::Phase::kUp) return;
  const auto& [control, data] = peer.channels;
  const base::Micros quiet_since = time - std::max(kQuietTime, options_.dead_time / 20);
  const bool differ = (control->last_received() < quiet_since) != (data->last_received() < quiet_since);
  peer.one_sided = differ && data->was_pinged() ? peer.one_sided + 1 : 0;
  if (peer.one_sided > kStalledPings) break_session(peer, stall_of(peer));
}

base::Error TcpTransport::Impl::stall_of(const Peer& peer) {
  const auto& [control, data] = peer.channels;
  const std::string which = data->last_received() < control->last_received() ? "data" : "control";
  return base::make_error(
      base::Code::kTimeout,
      "the " + which + " connection to " + node_text(peer.address) +
          " has stalled while the other one worked; reconnecting. If this repeats, check firewalls, NAT and the MTU");
}

base::Result<Digest> TcpTransport::Impl::tag_digest() {
  return sha256(options_.cluster_tag ? options_.cluster_tag() : base::Bytes{});
}

Identity TcpTransport::Impl::identity() const {
  return {options_.self.id, options_.self.incarnation, options_.boot_nonce, options_.version, options_.secret_raft,
          encryption(),     options_.other_secrets};
}

bool TcpTransport::Impl::accepts(const std::string& secret) const {
  const std::vector<std::string>& others = options_.other_secrets;
  return secret == options_.secret_raft || std::find(others.begin(), others.end(), secret) != others.end();
}

void TcpTransport::Impl::set_secrets(std::string secret_raft, std::vector<std::string> other_secrets) {
  CHECK(lane_.is_current());
  CHECK(other_secrets.size() < kSecretsMax);
  options_.secret_raft = std::move(secret_raft);
  options_.other_secrets = std::move(other_secrets);
  for (auto& [id, peer] : peers_) {
    peer.only_secret = 0;
    // A handshake in progress has the former secrets.
    const auto is_stale = [this](const auto& channel) { return channel && !accepts(channel->secret()); };
    if (std::none_of(peer.channels.begin(), peer.channels.end(), is_stale)) continue;
    drop_session(peer);
    dial_again(peer);
  }
}

base::Bytes TcpTransport::Impl::hello_for(base::Channel channel) {
  // One hello per session is enough.
  return channel == base::Channel::kControl ? handler_->make_hello() : base::Bytes{};
}

// ---- sessions ----

std::vector<TcpTransport::Impl::Greeter>::iterator TcpTransport::Impl::greeter_of(const Connection& connection) {
  return std::find_if(greeting_.begin(), greeting_.end(),
                      [&](const Greeter& each) { return each.connection.get() == &connection; });
}

void TcpTransport::Impl::on_authenticated(Connection& connection) {
  const auto at = greeter_of(connection);
  if (at == greeting_.end()) {  // we dialled: the acceptor speaks next
    Peer* const peer = peer_of(connection);
    if (peer != nullptr && peer->address.id.value >= kUnnamed) found_id(peer->address.id, connection.peer().from);
    return;
  }
  if (!accepts(connection.secret())) {  // it was withdrawn during the handshake
    const Greeter late = *at;
    greeting_.erase(at);
    return late.connection->refuse(Refusal::kStale, "the secret has just changed");
  }
  if (connection.is_call()) return take_call(at->connection);  // it stays a greeter, which limits its time
  const Greeter accepted = *at;
  greeting_.erase(at);
  admit(accepted.connection);
  if (Peer* const peer = peer_of(*accepted.connection)) peer->hosts.insert(accepted.host);
}

void TcpTransport::Impl::take_call(const std::shared_ptr<Connection>& connection) const {
  if (!options_.on_call) return connection->refuse(Refusal::kHandler, "this node takes no calls");
  options_.on_call({connection->session(), connection->peer_hello(), connection->remote()},
                   [weak = std::weak_ptr(connection)](base::Bytes reply) {
                     if (const auto caller = weak.lock()) caller->answer_call(std::move(reply));
                   });
}

// Acceptor: a connection has proved who it is. It joins its session, or is refused.
void TcpTransport::Impl::admit(const std::shared_ptr<Connection>& connection) {
  const Greeting& greeting = connection->peer();
  const base::NodeId id = greeting.from;
  const auto refuse = [&](Refusal refusal, const std::string& text) {
    connection->refuse(refusal, text);
    report(id, base::make_error(code_of(refusal), "refused " + connection->remote() + ": " + text), text);
  };
  Peer* const peer = find(id) != nullptr ? find(id) : guest(id);
  if (peer == nullptr)
    return refuse(Refusal::kUnknownPeer, "too many nodes that are no members are connected to " +
                                             node_text(options_.self.id) + "; " + node_text(id) + " tries again");
  peer->called_at = now();
  if (!give_way(*peer)) return connection->refuse(Refusal::kStale, "another session is being made");
  const std::shared_ptr<Connection> older = peer->channels[0] ? peer->channels[0] : peer->channels[1];
  if (older) {
    const Greeting& known = older->peer();
    if (known.boot_nonce != greeting.boot_nonce || known.incarnation != greeting.incarnation) {
      ask_for_sign_of_life(*peer);
      return refuse(Refusal::kIdInUse,
                    "id in use: another live process is " + node_text(id) + "; give each node its own `node_id`");
    }
    if (peer->dialled) {  // it has noticed the end of that session before this node, or has called before it was made
      ask_for_sign_of_life(*peer);
      return connection->refuse(Refusal::kStale, "a session exists");
    }
    if (greeting.session < known.session) return connection->refuse(Refusal::kStale, "a newer session exists");
    if (greeting.session > known.session) drop_session(*peer);
  }
  std::shared_ptr<Connection>& slot = peer->channels[channel_slot(connection->channel())];
  if (slot) return refuse(Refusal::kMalformed, "the channel exists");
  slot = connection;
  peer->dialled = false;
  if (peer->channels[0] && peer->channels[1]) come_up(id);
}

TcpTransport::Impl::Peer* TcpTransport::Impl::guest(base::NodeId id) {
  const auto is_guest = [](const auto& each) { return each.second.guest; };
  if (std::count_if(peers_.begin(), peers_.end(), is_guest) >= static_cast<std::ptrdiff_t>(kGuestsMax)) return nullptr;
  Peer& peer = peers_[id];
  peer.address.id = id;
  peer.guest = true;
  return &peer;
}

// The other node dials while this one does. The lower id's call counts, unless it has not got through: its address may
// be an old one.
bool TcpTransport::Impl::give_way(Peer& peer) {
  if (peer.idle() || !peer.dialled || peer.phase != Peer::Phase::kDown) return true;
  const bool got_through = std::any_of(peer.channels.begin(), peer.channels.end(),
                                       [](const auto& channel) { return channel && channel->peer().from; });
  if (!yields(peer) && got_through) return false;
  drop_session(peer);
  return true;
}

void TcpTransport::Impl::ask_for_sign_of_life(Peer& peer) {
  if (peer.phase != Peer::Phase::kUp || peer.probe_began != 0) return;
  peer.probe_began = now();
  peer.channels[0]->ping();
}

// Dialler: the acceptor has accepted this channel.
void TcpTransport::Impl::on_ready(Connection& connection) {
  Peer* const peer = peer_of(connection);
  CHECK(peer != nullptr);
  const auto& [control, data] = peer->channels;
  if (!control || !data) return;  // of an address without an id there is one
  if (!control->ready() || !data->ready()) return;
  const bool one_process =
      control->peer().boot_nonce == data->peer().boot_nonce && control->peer().incarnation == data->peer().incarnation;
  if (!one_process) {
    return break_session(
        *peer, base::make_error(base::Code::kProtocol, "two processes answer for " + node_text(peer->address)));
  }
  come_up(peer->address.id);
}

void TcpTransport::Impl::come_up(base::NodeId id) {
  deliver_downs();
  Peer* peer = find(id);
  if (peer == nullptr || !peer->channels[0] || !peer->channels[1]) return;
  // The handler may do anything inside on_up. So look the session up again afterwards.
  const std::shared_ptr<Connection> control = peer->channels[0];
  const std::shared_ptr<Connection> data = peer->channels[1];
  const Greeting& greeting = control->peer();
  peer->phase = Peer::Phase::kComingUp;
  const base::Status wanted = handler_->on_up({id, greeting.incarnation, greeting.boot_nonce, control->peer_hello()});
  peer = find(id);
  const bool still_there = peer != nullptr && peer->channels[0] == control && peer->channels[1] == data;
  if (!still_there) {
    if (wanted && !stopped_) tell_down(id);
    return;
  }
  if (!wanted) {
    peer->phase = Peer::Phase::kDown;
    peer->channels = {};
    const base::Error& why = wanted.error();
    control->refuse(Refusal::kHandler, why.message);
    data->refuse(Refusal::kHandler, why.message);
    drop_session(*peer);
    dial_later(*peer);
    return report(id, why);
  }
  peer->phase = Peer::Phase::kUp;
  peer->up_since = now();
  peer->probe_began = 0;
  for (auto each = reported_.begin(); each != reported_.end();) {
    each = each->first.first == id ? reported_.erase(each) : std::next(each);
  }
  const auto early = std::exchange(peer->early, {});
  if (peer->dialled) {
    control->resume();
    data->resume();
  } else {
    control->accept_session();
    data->accept_session();
  }
  data->ping();
  for (const auto& [channel, frame] : early) {
    (channel == base::Channel::kControl ? control : data)->send(frame);
  }
}

void TcpTransport::Impl::on_application_frame(Connection& connection, base::ByteView frame) {
  Peer* const peer = peer_of(connection);
  if (peer == nullptr || peer->phase != Peer::Phase::kUp) return;
  handler_->on_frame(peer->address.id, connection.channel(), frame);
}

void TcpTransport::Impl::on_broken(Connection& connection, const ConnectionError& error) {
  if (const auto at = greeter_of(connection); at != greeting_.end()) {
    const bool stranger = at->stranger || connection.is_call();
    greeting_.erase(at);
    if (connection.is_call() && error.refusal == Refusal::kSecret && options_.on_wrong_call)
      options_.on_wrong_call(connection.session(), connection.remote());
    // A connection that only came and went is not worth a report. One that said something wrong is.
    if (error.error.code == base::Code::kIo) return;
    if (stranger) return tell_of_strangers(connection.remote() + ": " + error.error.message);
    const base::NodeId claimed = connection.peer().from;
    if (Peer* const peer = find(claimed)) peer->called_at = now();
    return report(
        find(claimed) != nullptr ? claimed : base::NodeId{},
        base::make_error(error.error.code, "connection from " + connection.remote() + ": " + error.error.message),
        error.error.message);
  }
  Peer* const peer = peer_of(connection);
  if (peer == nullptr) return;
  if (error.refusal == Refusal::kStale) {  // the other side has a session with this node
    drop_session(*peer);
    return dial_later(*peer);
  }
  if (error.refusal == Refusal::kEncryption && options_.tls_optional) {
    drop_session(*peer);
    peer->without_tls = !peer->without_tls;
    return peer->without_tls ? dial_after(*peer, 0) : dial_later(*peer);
  }
  if (error.refusal == Refusal::kSecret && dial_with_next_secret(*peer)) return;
  // The peer has noticed the stall first.
  if (error.error.code == base::Code::kIo && peer->one_sided > 1) return break_session(*peer, stall_of(*peer));
  const base::NodeId id = peer->address.id;
  break_session(*peer, base::make_error(error.error.code, node_text(peer->address) + ": " + error.error.message));
  if (!error.no_listener && error.refusal != Refusal::kHandler) return;
  lane_.post([weak = weak_from_this(), id] {  // behind on_down
    if (const auto impl = weak.lock(); impl && !impl->stopped_ && !impl->is_up(id)) impl->handler_->on_gone(id);
  });
}

// Closes both connections. on_down follows if there was an on_up.
void TcpTransport::Impl::drop_session(Peer& peer) {
  for (std::shared_ptr<Connection>& slot : peer.channels) {
    if (const auto channel = std::exchange(slot, nullptr)) channel->close();
  }
  ++peer.dial_generation;
  peer.early.clear();
  peer.one_sided = 0;
  peer.probe_began = 0;
  if (std::exchange(peer.phase, Peer::Phase::kDown) != Peer::Phase::kUp) return;
  if (now() - peer.up_since > kStableTime) peer.delay = kDialDelayMin;
  tell_down(peer.address.id);
}

void TcpTransport::Impl::break_session(Peer& peer, const base::Error& error) {
  const bool was_up = peer.phase == Peer::Phase::kUp;
  peer.without_tls = false;  // it may have learned it
  drop_session(peer);
  if (error.code != base::Code::kIo && error.code != base::Code::kTimeout)
    dial_later(peer);
  else
    was_up ? dial_again(peer) : dial_absent(peer);
  if (was_up || is_news(peer, error)) report(peer.address.id, error);
}

// The handler hears on_down in a task of its own, never inside one of its own calls, and before the peer's next on_up.
void TcpTransport::Impl::tell_down(base::NodeId id) {
  if (stopped_) return;
  downs_.push_back(id);
  const std::weak_ptr<Impl> weak = weak_from_this();
  lane_.post([weak] {
    if (const auto impl = weak.lock()) impl->deliver_downs();
  });
}

void TcpTransport::Impl::deliver_downs() {
  while (!downs_.empty() && !stopped_) {
    const base::NodeId id = downs_.front();
    downs_.erase(downs_.begin());
    handler_->on_down(id);
  }
}

// ---- reports ----

void TcpTransport::Impl::report(base::NodeId about, const base::Error& error, const std::string& reason) {
  const base::Micros time = now();
  const auto [at, first] = reported_.try_emplace({about, error.code}, Reported{});
  Reported& before = at->second;
  if (find(about) == nullptr) {
    if (!first && time < before.at + kReportAgainTime) return;
  } else {
    // A peer that cannot be reached is reported once, whichever system call failed.
    // A peer that was reached and refused is reported once for each reason.
    const std::string what = error.code == base::Code::kIo ? "" : reason.empty() ? error.message : reason;
    if (before.reasons.size() >= kReasonsMax) return;
    if (std::find(before.reasons.begin(), before.reasons.end(), what) != before.reasons.end()) return;
    before.reasons.push_back(what);
  }
  before.at = time;
  {
    const base::MutexLock lock(error_mutex_);
    last_error_ = error;
  }
  if (options_.on_error) options_.on_error(error);
}

std::optional<base::Error> TcpTransport::Impl::last_error() const {
  const base::MutexLock lock(error_mutex_);
  return last_error_;
}

// ---- the outside ----

base::Result<std::unique_ptr<TcpTransport>> TcpTransport::listen(LoopLane& lane, TransportOptions options) {
  CHECK(!lane.is_current());
  CHECK(options.self.id);
  HQL_TRY(check_secret(options.secret_raft));
  HQL_ASSIGN(listener, open_listener(options.listen, "listen_addr_raft",
                                     options.secret_raft.empty() ? Reach::kLoopbackOnly : Reach::kAnywhere));
  return std::unique_ptr<TcpTransport>(
      new TcpTransport(std::make_shared<Impl>(lane, std::move(options), listener.fd, std::move(listener.address))));
}

TcpTransport::TcpTransport(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
TcpTransport::~TcpTransport() { stop(); }

void TcpTransport::start(base::TransportHandler& handler) { impl_->start(handler); }
void TcpTransport::set_peers(const std::vector<base::PeerAddress>& peers) { impl_->set_peers(peers); }
bool TcpTransport::send(base::NodeId peer, base::Channel channel, base::SharedBytes frame) {
  return impl_->send(peer, channel, std::move(frame));
}
void TcpTransport::set_secrets(std::string secret_raft, std::vector<std::string> other_secrets) {
  impl_->set_secrets(std::move(secret_raft), std::move(other_secrets));
}
void TcpTransport::flush() { impl_->flush(); }
void TcpTransport::disconnect(base::NodeId peer) { impl_->disconnect(peer); }

void TcpTransport::stop() {
  if (impl_->lane().is_current()) return impl_->stop();
  auto done = std::make_shared<std::promise<void>>();
  const std::future<void> stopped = done->get_future();
  // If the lane has ended, it drops the task together with the promise. That also ends the wait.
  impl_->lane().post([impl = impl_, done = std::move(done)] {
    impl->stop();
    done->set_value();
  });
  stopped.wait();
}

const std::string& TcpTransport::address() const { return impl_->address(); }
bool TcpTransport::is_up(base::NodeId peer) const { return impl_->is_up(peer); }
std::optional<base::Error> TcpTransport::last_error() const { return impl_->last_error(); }
std::map<base::NodeId, base::Micros> TcpTransport::round_trips() const { return impl_->round_trips(); }

}  // namespace net
