// Stream: one connection of libuv, TCP or a Unix socket, with TLS or without. It is a member of its owner, and keeps that owner alive until its
// handle is closed. So libuv never calls into an object that has gone. The owner brings the protocol, and decides when to read. Loop lane.
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "base/bytes.h"
#include "base/result.h"
#include "net/loop_lane.h"
#include "net/tls/tls_stream.h"

namespace net {

inline uv_buf_t buffer_of(base::ByteView bytes) {
  return uv_buf_init(reinterpret_cast<char*>(const_cast<std::byte*>(bytes.data())),
                     static_cast<unsigned>(bytes.size()));
}

// Every `int` is a result of libuv: 0, or an error for uv_strerror().
class Stream {
 public:
  enum class Kind : std::uint8_t { kTcp, kUnix };
  enum class Closing : std::uint8_t { kOrderly, kReset };
  // It is never called from inside a call of its own. After close() only on_written() and on_closed() come.
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void on_connected(int /*status*/) {}
    // As they came from the socket: with TLS, give them to decrypt(). Not empty, and valid during the call.
    virtual void on_bytes(base::ByteView bytes) = 0;
    // Nothing more comes. `status`: UV_EOF, or an error.
    virtual void on_end(int status) = 0;
    // `size`: as given to write(); 0 for what TLS has said by itself.
    virtual void on_written(std::size_t size, int status) = 0;
    // One of the calls above has thrown (no memory), and has left the owner in the middle of something.
    virtual void on_exception() {}
    virtual void on_closed() noexcept {}
  };

  explicit Stream(LoopLane& lane) : lane_(lane) {}
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  // Call open() and connect(), or only accept(). If that fails, call close().
  int open(std::shared_ptr<Owner> owner, Kind kind = Kind::kTcp);
  // Takes `fd` (net/acceptor.h), also if it fails.
  int accept(std::shared_ptr<Owner> owner, int fd, Kind kind = Kind::kTcp);
  // Of a Unix socket: the next descriptor that has arrived, which the caller then closes. -1: there is none.
  int take_descriptor();
  int connect(const sockaddr* address);

  // Null: plain.
  void set_tls(std::unique_ptr<TlsStream> tls) { tls_ = std::move(tls); }
  [[nodiscard]] TlsStream* tls() const { return tls_.get(); }
  // As TlsStream::receive(), and sends what TLS answers. `take` is not called after close().
  base::Status decrypt(base::ByteView bytes, const std::function<void(base::ByteView)>& take);

  // Starts or stops reading.
  int read(bool wanted);
  // Sends `parts`, through TLS if there is that. They must live as long as `keeps`.
  int write(std::span<const base::ByteView> parts, std::shared_ptr<const void> keeps, std::size_t size = 0);
  // Nothing more is written. The peer hears it when all has left.
  int finish();
  // Best effort, before close(): tells a peer that waits for it that TLS ends here.
  void say_goodbye();
  // Idempotent.
  void close(Closing how = Closing::kOrderly);

  // These two ask the system, so they work while the stream is not read. The peer has sent its FIN, or the connection is broken.
  [[nodiscard]] bool peer_has_ended() const;
  // The connection was reset, or has timed out. Only before finish().
  [[nodiscard]] bool is_broken() const;
  [[nodiscard]] bool reading() const { return reading_; }
  [[nodiscard]] bool closed() const { return closed_; }
  // Bytes of the writes that have not ended.
  [[nodiscard]] std::size_t unsent() const { return unsent_; }
  // For socket options. -1: not connected.
  [[nodiscard]] int fd() const { return fd_; }
  uv_tcp_t* tcp() { return &handle_.tcp; }
  uv_stream_t* raw() { return &handle_.stream; }

 private:
  struct Write;
  template <class Work>
  void guard(const Work& work) noexcept;
  int connected(int status);

  LoopLane& lane_;
  std::shared_ptr<Owner> owner_;  // the loop's reference, while the handle is open
  union {
    uv_handle_t any;
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
  } handle_{};
  uv_connect_t connect_{};
  uv_shutdown_t shutdown_{};
  std::unique_ptr<TlsStream> tls_;
  int fd_ = -1;
  std::size_t unsent_ = 0;
  bool reading_ = false;
  bool finished_ = false;
  bool closed_ = false;
};

}  // namespace net
