// See proxy_stream.h.
#include "cli/proxy/proxy_stream.h"

#include <utility>

#include "net/client_socket.h"

namespace cli {
namespace {

constexpr int kUntakenByClientMs = 60'000;  // as the nodes have it for clients that do not read
constexpr int kUntakenByNodeMs = 20'000;    // a node that has work reads later

}  // namespace

bool ProxyStream::accept(int fd, Owner owner) {
  owner_ = std::move(owner);
  if (stream_.accept(shared_from_this(), fd) != 0) return false;
  on_connected(0);
  return true;
}

bool ProxyStream::dial(const sockaddr* address, Owner owner) {
  owner_ = std::move(owner);
  dialled_ = true;
  return stream_.open(shared_from_this()) == 0 && stream_.connect(address) == 0;
}

void ProxyStream::on_connected(int status) {
  if (status != 0) return check(status);
  net::notice_gone_hosts(stream_.fd(), dialled_ ? kUntakenByNodeMs : kUntakenByClientMs);
  read(true);
  if (stream_.tls() != nullptr) on_bytes({});  // a dialler begins
  secured();
}

void ProxyStream::secured() {
  if (closed() || (stream_.tls() != nullptr && !stream_.tls()->ready()) || std::exchange(told_, true)) return;
  if (owner_.connected) owner_.connected();
}

void ProxyStream::on_bytes(base::ByteView bytes) {
  if (stream_.tls() == nullptr) return owner_.bytes(bytes);
  const base::Status done = stream_.decrypt(bytes, [this](base::ByteView plain) {
    secured();
    if (!closed()) owner_.bytes(plain);
  });
  if (!done) return break_off(done.error().message);
  secured();
  if (!stream_.tls()->finished_by_peer() || !stream_.reading()) return;
  read(false);
  owner_.bytes({});
}

void ProxyStream::on_end(int status) {
  if (status != UV_EOF) return check(status);
  if (!told_) return break_off("it has closed the connection");
  owner_.bytes({});
}

void ProxyStream::write(base::ByteView bytes) {
  if (closed() || finished_ || bytes.empty()) return;
  const base::SharedBytes copy = base::share(base::copy_of(bytes));
  const base::ByteView part = *copy;
  check(stream_.write({&part, 1}, copy));
}

void ProxyStream::on_written(std::size_t, int status) {
  check(status);
  if (!closed() && owner_.sent) owner_.sent();
}

void ProxyStream::finish() {
  finished_ = true;
  stream_.finish();  // if it fails, the peer has gone, and reading tells that
}

void ProxyStream::check(int status) {
  if (status != 0) break_off(uv_strerror(status));
}

void ProxyStream::break_off(const std::string& why) {
  if (closed()) return;
  const auto lost = std::move(owner_.lost);
  close();
  if (lost) lost(why);
}

}  // namespace cli
