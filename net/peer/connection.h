// Connection: one TCP connection to another node, from connect or accept to close: handshake,
// hello, sealed frames in both directions, a limited send queue. Caller: net/peer/tcp_transport.cc,
// which joins two of them to a session. Loop lane only. Format: docs/internals/formats.md, "Wire".
// With TLS, all of that is inside it (net/peer/connection_tls.cc).
//
// Reading and sealing are done in slices, so that a frame of 70 MiB on the data
// channel never delays a heartbeat. One flush seals and writes at most kSliceBytes. A
// connection that has read kReadBudget pauses until the loop has polled the others.
// A connection is shared by the transport and the loop. It lives
// as long as its uv handle is open or anybody holds a shared_ptr.
#pragma once

#include <uv.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/recent_times.h"
#include "base/result.h"
#include "base/transport.h"
#include "net/crypto.h"
#include "net/loop_lane.h"
#include "net/peer/handshake.h"
#include "net/peer/wire.h"
#include "net/stream.h"
#include "net/tls/tls_stream.h"

namespace net {

class Connection;

// Why a connection ended.
struct ConnectionError {
  base::Error error;
  std::optional<Refusal> refusal;  // set when one side has refused the other
  bool no_listener = false;        // the other side has refused or closed the connection before its first byte
};

class ConnectionOwner {
 public:
  virtual ~ConnectionOwner() = default;
  virtual base::Bytes hello_for(base::Channel channel) = 0;
  // The peer has proved who it is, and its hello has arrived.
  virtual void on_authenticated(Connection& connection) = 0;
  // Dialler: the acceptor has accepted this channel. The connection keeps what it reads until resume().
  virtual void on_ready(Connection& connection) = 0;
  virtual void on_application_frame(Connection& connection, base::ByteView frame) = 0;
  // Called at most once, and never after close() or refuse(). The connection is closed, or will close by itself.
  virtual void on_broken(Connection& connection, const ConnectionError& error) = 0;
  // The connection was refused and closes by itself within a
  // second. If the loop stops earlier, the owner must close it.
  virtual void on_lingering(Connection& connection) = 0;
  // want_flush: something is queued; call flush() before the next poll.
  // want_reading: reading is paused; call restart_reading() before the next poll.
  virtual void want_flush(Connection& connection) = 0;
  virtual void want_reading(Connection& connection) = 0;
};

class Connection final : public Stream::Owner, public std::enable_shared_from_this<Connection> {
 public:
  using Tls = std::unique_ptr<TlsStream>;  // null: plain
  // Errors: kIo.
  static base::Result<std::shared_ptr<Connection>> dial(LoopLane& lane, ConnectionOwner& owner, Handshake handshake,
                                                        const sockaddr* address, Tls tls);
  // Takes `fd`, also when it fails.
  static base::Result<std::shared_ptr<Connection>> accept(LoopLane& lane, ConnectionOwner& owner, Handshake handshake,
                                                          int fd, const sockaddr* remote, Tls tls);
  ~Connection() override;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Queues an application frame. False: the queue is full, or the connection is not open for frames.
  bool send(base::SharedBytes frame);
  // Acceptor of a call: its only frame. The caller then closes the connection.
  void answer_call(base::Bytes reply);
  // Acceptor: tells the dialler that both channels are accepted, and opens this connection for frames.
  void accept_session();
  // Dialler, after on_ready(): opens the connection for frames and handles what was read in the meantime.
  void resume();
  // Has bytes flow in both directions. On the control channel this also measures the round trip.
  void ping();
  // Tells the peer why, then closes. The owner gets no more calls.
  void refuse(Refusal refusal, const std::string& text);
  // Closes at once. The owner gets no more calls. Idempotent.
  void close();

  void flush();
  void restart_reading();

  [[nodiscard]] const Greeting& peer() const { return handshake_.peer(); }
  [[nodiscard]] base::Channel channel() const { return handshake_.channel(); }
  [[nodiscard]] std::uint64_t session() const { return handshake_.session(); }
  [[nodiscard]] bool is_call() const { return handshake_.is_call(); }
  // The secret that the peer has proved; empty until then.
  [[nodiscard]] const std::string& secret() const { return handshake_.secret(); }
  [[nodiscard]] const base::Bytes& peer_hello() const { return peer_hello_; }
  [[nodiscard]] bool ready() const { return ready_; }
  [[nodiscard]] bool closed() const { return state_ == State::kClosed; }
  [[nodiscard]] bool authenticated() const { return state_ == State::kAuthenticated || state_ == State::kOpen; }
  [[nodiscard]] bool was_pinged() const { return was_pinged_; }
  [[nodiscard]] base::Micros begun_at() const { return begun_at_; }
  [[nodiscard]] base::Micros last_received() const { return last_received_; }
  // When the peer last made room in a full buffer of the kernel. (What
  // the kernel takes while it has room says nothing about the peer.)
  [[nodiscard]] base::Micros last_drained() const { return last_drained_; }
  [[nodiscard]] const base::RecentTimes& round_trips() const { return round_trips_; }
  // "127.0.0.1:4711", for messages about a peer that has not said who it is.
  [[nodiscard]] const std::string& remote() const { return remote_; }

 private:
  static constexpr std::ptrdiff_t kReadBudget = std::ptrdiff_t{256} << 10;
  enum class State : std::uint8_t {
    kConnecting,
    kSecuring,       // the handshake of TLS
    kGreeting,       // bare frames
    kHello,          // sealed; the peer's hello has not arrived yet
    kAuthenticated,  // both sides may now say that they are ready
    kOpen,           // application frames
    kLingering,      // refused: the last frame is sent, then the connection closes
    kClosed,
  };
  struct OutFrame {
    std::array<std::byte, kFrameHeaderSize> header{};
    std::size_t header_size = 0;  // 0: a bare frame, which is completely in `payload`
    base::SharedBytes payload;
    FrameSeal::Tag tag;
    std::size_t sealed = 0;   // bytes of the payload that are ready to be written
    std::size_t written = 0;  // bytes of the whole frame that the kernel has taken
    enum class Progress : std::uint8_t { kWaiting, kBegun, kSealed } progress = Progress::kWaiting;
    [[nodiscard]] std::size_t size() const { return header_size + (payload ? payload->size() : 0) + tag.size; }
  };

  Connection(LoopLane& lane, ConnectionOwner& owner, Handshake handshake, Tls tls);
  base::Status connected();
  void on_connected(int status) override;
  void on_bytes(base::ByteView bytes) override;
  void on_end(int status) override;
  void on_written(std::size_t size, int status) override;
  void greet();
  void take_bytes(base::ByteView bytes);
  void decrypt(base::ByteView bytes);
  void secured();
  base::Status encrypt();
  void consume(base::ByteView bytes);
  bool take_header(base::ByteView& bytes);
  void end_of_frame(base::ByteView frame);
  void on_bare_frame(base::ByteView payload);
  void on_sealed_frame(base::ByteView payload);
  void finish_handshake();
  void enqueue(FrameKind kind, base::SharedBytes payload);
  void enqueue_bare(base::Bytes bytes);
  void wake_writer();
  bool seal_some(OutFrame& frame, std::size_t& budget);
  void add_buffers(const OutFrame& frame);
  void written(std::size_t count);
  void shut_down();
  void break_off(base::Code code, const std::string& text);
  void break_off(const ConnectionError& error);
  void break_off(const HandshakeFailure& failure);
  void break_tls(const base::Error& error);
  void linger(const RefuseMessage& message);
  void begin_lingering();
  [[nodiscard]] bool reads_frames() const;
  [[nodiscard]] bool has_output() const { return !queue_.empty() || (tls_ && tls_->has_output()); }

  LoopLane& lane_;
  ConnectionOwner* owner_;  // null after close() or refuse()
  Handshake handshake_;
  Tls tls_;
  State state_ = State::kConnecting;
  bool heard_ = false;    // the first byte of the peer, which says whether it speaks TLS
  bool ready_ = false;    // dialler: the acceptor has said so
  bool holding_ = false;  // dialler: this channel is ready, the other one is not yet
  bool consuming_ = false;
  base::Micros begun_at_ = 0;
  base::Micros last_received_ = 0;
  base::Micros last_drained_ = 0;
  base::Micros pinged_at_ = 0;    // control channel: the ping whose pong has not arrived; 0: none
  base::Micros measured_at_ = 0;  // of the last of round_trips_
  bool was_pinged_ = false;
  base::RecentTimes round_trips_;
  std::string remote_;

  Stream stream_;  // without TLS of its own: frames are sealed and encrypted in slices

  std::array<std::byte, kFrameHeaderSize> header_bytes_{};
  std::size_t header_have_ = 0;
  FrameHeader header_;
  base::Bytes body_;  // payload and tag of a frame that arrives in several pieces
  base::Bytes held_;
  std::ptrdiff_t read_budget_ = 0;
  std::size_t lingered_ = 0;
  std::optional<FrameSeal> send_seal_;
  std::optional<FrameSeal> receive_seal_;
  base::Bytes peer_hello_;

  std::deque<OutFrame> queue_;  // a deque: elements do not move while the kernel reads them
  std::size_t queued_bytes_ = 0;
  std::vector<base::ByteView> parts_;  // of one write
  std::vector<uv_buf_t> buffers_;      // the same for libuv
  base::Bytes encrypted_;              // what parts_ is over TLS
  bool writing_ = false;
  bool flush_wanted_ = false;
};

}  // namespace net
