// ProxyStream: one TCP connection of `hiqlite proxy`, with TLS or without, to a client or to a node. Bytes come in through a function and go out by
// write(). On the loop lane.
#pragma once

#include <uv.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "net/stream.h"

namespace cli {

class ProxyStream final : public net::Stream::Owner, public std::enable_shared_from_this<ProxyStream> {
 public:
  struct Owner {
    std::function<void()> connected = {};               // dial() has succeeded, with its TLS
    std::function<void(base::ByteView)> bytes = {};     // empty: the other side sends nothing more
    std::function<void()> sent = {};                    // some of what was written has left
    std::function<void(const std::string&)> lost = {};  // the connection is broken, and why; never after close()
  };

  // `tls`: null for a plain connection.
  ProxyStream(net::LoopLane& lane, std::unique_ptr<net::TlsStream> tls) : stream_(lane) {
    stream_.set_tls(std::move(tls));
  }
  ProxyStream(const ProxyStream&) = delete;
  ProxyStream& operator=(const ProxyStream&) = delete;

  // Both: false when the system refuses; call close() then. `owner` is dropped at close().
  bool accept(int fd, Owner owner);
  bool dial(const sockaddr* address, Owner owner);

  void write(base::ByteView bytes);
  // Nothing more is written: the other side hears it when all has left.
  void finish();
  // What was written and has not left.
  [[nodiscard]] std::size_t unsent() const { return stream_.unsent(); }
  void read(bool wanted) { stream_.read(wanted); }
  void close() { stream_.close(); }
  [[nodiscard]] bool closed() const { return stream_.closed(); }

 private:
  void on_connected(int status) override;
  void on_bytes(base::ByteView bytes) override;
  void on_end(int status) override;
  void on_written(std::size_t size, int status) override;
  // Not earlier: the owner's functions may be running when they call close().
  void on_closed() noexcept override { owner_ = {}; }
  void secured();
  void check(int status);
  void break_off(const std::string& why);

  net::Stream stream_;
  Owner owner_;
  bool dialled_ = false;
  bool told_ = false;  // connected()
  bool finished_ = false;
};

}  // namespace cli
