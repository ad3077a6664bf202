// How a connection to another node begins and ends (net/peer/connection.h).
#include "net/peer/connection.h"

#include <netinet/tcp.h>
#include <unistd.h>

#include <utility>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "net/address.h"

namespace net {
namespace {

constexpr base::Micros kLingerTime = base::kSecond;
constexpr unsigned kKeepaliveSeconds = 30;

using base::now;

}  // namespace

Connection::Connection(LoopLane& lane, ConnectionOwner& owner, Handshake handshake, Tls tls)
    : lane_(lane),
      owner_(&owner),
      handshake_(std::move(handshake)),
      tls_(std::move(tls)),
      begun_at_(now()),
      last_received_(begun_at_),
      stream_(lane) {}

Connection::~Connection() = default;

base::Result<std::shared_ptr<Connection>> Connection::dial(LoopLane& lane, ConnectionOwner& owner, Handshake handshake,
                                                           const sockaddr* address, Tls tls) {
  std::shared_ptr<Connection> connection(new Connection(lane, owner, std::move(handshake), std::move(tls)));
  connection->remote_ = address_text(address);
  int rc = connection->stream_.open(connection);
  if (rc == 0) rc = connection->stream_.connect(address);
  if (rc != 0) {
    connection->close();
    return base::make_error(base::Code::kIo, "cannot connect to " + connection->remote_ + ": " + uv_strerror(rc));
  }
  return connection;
}

base::Result<std::shared_ptr<Connection>> Connection::accept(LoopLane& lane, ConnectionOwner& owner,
                                                             Handshake handshake, int fd, const sockaddr* remote,
                                                             Tls tls) {
  std::shared_ptr<Connection> connection(new Connection(lane, owner, std::move(handshake), std::move(tls)));
  if (const int rc = connection->stream_.accept(connection, fd); rc != 0) {
    connection->close();
    return base::make_error(base::Code::kIo, std::string("cannot accept a connection: ") + uv_strerror(rc));
  }
  connection->remote_ = address_text(remote);
  if (auto status = connection->connected(); !status) {
    connection->close();
    return status.error();
  }
  return connection;
}

// The socket is connected: sets its options and begins to read.
base::Status Connection::connected() {
  uv_tcp_nodelay(stream_.tcp(), 1);
  uv_tcp_keepalive(stream_.tcp(), 1, kKeepaliveSeconds);
  // TCP's exponential back-off would double the length of a brief outage. A kernel without this option only recovers later.
  const int on = 1;
  if (int fd = -1; uv_fileno(reinterpret_cast<uv_handle_t*>(stream_.tcp()), &fd) == 0)
    ::setsockopt(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &on, sizeof on);
  state_ = tls_ ? State::kSecuring : State::kGreeting;
  read_budget_ = kReadBudget;
  last_received_ = now();
  if (stream_.read(true) != 0) return base::make_error(base::Code::kIo, "cannot read from " + remote_);
  return base::ok();
}

void Connection::on_connected(int status) {
  if (status < 0)
    return break_off(
        ConnectionError{base::make_error(base::Code::kIo, "cannot connect to " + remote_ + ": " + uv_strerror(status)),
                        std::nullopt, status == UV_ECONNREFUSED || status == UV_ECONNRESET});
  if (auto ready = connected(); !ready) return break_off(ready.error().code, ready.error().message);
  return tls_ ? decrypt({}) : greet();
}

void Connection::greet() {
  if (auto failure = handshake_.begin()) return break_off(*failure);
  enqueue_bare(handshake_.take_output());
}

// ---- the end ----

// After the last frame of a refused connection: sends FIN, then waits until the peer closes too. If we closed while
// bytes of the peer are still unread, the kernel would reset the connection, and the peer might not get the refusal.
void Connection::shut_down() {
  if (state_ == State::kLingering && stream_.finish() != 0) close();
}

void Connection::refuse(Refusal refusal, const std::string& text) {
  if (state_ == State::kClosed || state_ == State::kLingering) return;
  if (state_ == State::kConnecting || state_ == State::kSecuring) return close();
  linger({refusal, handshake_.version(), text});
}

void Connection::linger(const RefuseMessage& message) {
  const auto keep = shared_from_this();
  // A long frame is partly sent. The refusal would have to wait for its end, so close without it.
  if (!queue_.empty() && queue_.front().progress == OutFrame::Progress::kBegun) return close();
  const State before = state_;
  begin_lingering();
  // Drop the frames that are still waiting.
  while (queue_.size() > 1 && queue_.back().written == 0 && queue_.back().progress == OutFrame::Progress::kWaiting) {
    queued_bytes_ -= queue_.back().size();
    queue_.pop_back();
  }
  base::Bytes payload = encode(message);
  if (before == State::kGreeting) {
    enqueue_bare(bare_frame(FrameKind::kRefuse, channel(), payload));
  } else {
    enqueue(FrameKind::kRefuse, base::share(std::move(payload)));
  }
}

void Connection::begin_lingering() {
  state_ = State::kLingering;
  if (ConnectionOwner* const owner = std::exchange(owner_, nullptr)) owner->on_lingering(*this);
  flush_wanted_ = false;
  holding_ = false;
  stream_.read(true);
  lane_.post_at(now() + kLingerTime, [weak = weak_from_this()] {
    if (const auto connection = weak.lock()) connection->close();
  });
}

void Connection::close() {
  owner_ = nullptr;
  state_ = State::kClosed;
  stream_.close();
}

void Connection::break_off(base::Code code, const std::string& text) {
  break_off(ConnectionError{base::make_error(code, text), std::nullopt});
}

void Connection::break_off(const ConnectionError& error) {
  if (state_ == State::kClosed || owner_ == nullptr) return close();
  const auto keep = shared_from_this();
  ConnectionOwner* const owner = owner_;
  close();
  owner->on_broken(*this, error);
}

void Connection::break_off(const HandshakeFailure& failure) {
  if (state_ == State::kClosed || owner_ == nullptr) return close();
  const auto keep = shared_from_this();
  ConnectionOwner* const owner = owner_;
  if (failure.tell == HandshakeFailure::Tell::kPeer) {
    linger({failure.refusal, handshake_.version(), failure.text});
  } else {
    close();
  }
  owner->on_broken(*this, {base::make_error(code_of(failure.refusal), failure.text), failure.refusal});
}

}  // namespace net
