// Blocking system calls with a deadline; see net/client_socket.h. The caller's thread.
#include "net/client_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "base/os/descriptors.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "net/local/local_wire.h"
#include "net/tls/tls_errors.h"

namespace net {
namespace {

constexpr std::size_t kReadMax = std::size_t{16} << 10;
constexpr int kUntakenMs = 5000;  // then there is still time to ask another node
// After so much silence the system asks whether the other host is there.
constexpr int kIdleSeconds = 5;
constexpr int kProbeSeconds = 2;
constexpr int kProbes = 3;

using base::now;

base::Error timed_out() { return base::make_error(base::Code::kTimeout, "the node did not answer in time"); }

struct FreeAddresses {
  void operator()(addrinfo* list) const { ::freeaddrinfo(list); }
};

}  // namespace

void notice_gone_hosts(int fd, int untaken_ms) {
  const auto set = [fd](int level, int name, int value) {
    static_cast<void>(::setsockopt(fd, level, name, &value, sizeof value));
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, untaken_ms);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, kIdleSeconds);
  set(IPPROTO_TCP, TCP_KEEPINTVL, kProbeSeconds);
  set(IPPROTO_TCP, TCP_KEEPCNT, kProbes);
}

ClientSocket::~ClientSocket() {
  if (fd_ < 0) return;
  base::close_tracked(fd_);
}

base::Result<int> ClientSocket::peer_process() const {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(fd_, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0) return peer.pid;
  return base::make_error(base::Code::kIo, "cannot identify the process behind a socket: " + base::errno_text(errno));
}

base::Result<std::unique_ptr<ClientSocket>> ClientSocket::open_local(const std::string& path, base::Micros deadline) {
  HQL_ASSIGN(socket_path, SocketPath::open(path));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  ::memcpy(address.sun_path, socket_path.short_path().c_str(), socket_path.short_path().size() + 1);
  const base::Micros left = deadline - now();
  if (left <= 0) return timed_out();
  std::unique_ptr<ClientSocket> made(new ClientSocket);
  made->fd_ = base::socket_tracked(AF_UNIX, SOCK_STREAM);
  if (made->fd_ < 0) return base::make_error(base::Code::kIo, "cannot make a socket: " + base::errno_text(errno));
  // While the server's queue of connections is full, connect(2) waits. The send timeout limits that.
  const timeval limit{.tv_sec = left / base::kSecond, .tv_usec = left % base::kSecond};
  int error = 0;
  if (::setsockopt(made->fd_, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) != 0) error = errno;
  if (error == 0 && ::connect(made->fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    error = errno;
  if (error == 0 && ::fcntl(made->fd_, F_SETFL, O_NONBLOCK) != 0) error = errno;
  if (error == 0) return made;
  if (error == EAGAIN || error == EINTR) return timed_out();
  if (error == EACCES || error == EPERM)
    return base::make_error(base::Code::kPermission, path + ": " + base::errno_text(error));
  if (error == ENOENT || error == ECONNREFUSED || error == ENOTDIR || error == ECONNRESET) {
    return base::make_error(
        base::Code::kNotStarted,
        path + ": no node runs on this data directory; start it with `hiqlite serve` or hql_start()");
  }
  return base::make_error(base::Code::kIo, path + ": " + base::errno_text(error));
}

base::Result<std::unique_ptr<ClientSocket>> ClientSocket::open_tcp(const Address& address, const TlsContext* tls,
                                                                   base::Micros deadline) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_ADDRCONFIG | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int rc = ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  if (rc != 0)
    return base::make_error(
        base::Code::kIo,
        "the name cannot be looked up: " + (rc == EAI_SYSTEM ? base::errno_text(errno) : base::lookup_error_text(rc)));
  const std::unique_ptr<addrinfo, FreeAddresses> list(found);
  base::Error last = timed_out();
  for (const addrinfo* each = found; each != nullptr && now() < deadline; each = each->ai_next) {
    std::unique_ptr<ClientSocket> made(new ClientSocket);
    made->fd_ = base::socket_tracked(each->ai_family, SOCK_STREAM | SOCK_NONBLOCK);
    if (made->fd_ < 0) return base::make_error(base::Code::kIo, "cannot make a socket: " + base::errno_text(errno));
    notice_gone_hosts(made->fd_, kUntakenMs);
    int error = ::connect(made->fd_, each->ai_addr, each->ai_addrlen) == 0 ? 0 : errno;
    if (error == EINPROGRESS) {
      if (!made->poll_for(POLLOUT, deadline)) {
        last = base::make_error(base::Code::kTimeout, "it could not be reached in time");
        continue;
      }
      socklen_t size = sizeof error;
      if (::getsockopt(made->fd_, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    }
    if (error != 0) {
      last = base::make_error(base::Code::kIo, base::errno_text(error));
      continue;
    }
    if (tls != nullptr) HQL_TRY(made->secure(*tls, address.host, deadline));
    return made;
  }
  return last;
}

base::Status ClientSocket::secure(const TlsContext& tls, const std::string& host, base::Micros deadline) {
  HQL_ASSIGN(stream, tls.dial(host));
  tls_ = std::move(stream);
  Io state = decrypt({}, deadline);
  while (state == Io::kDone && !tls_->ready()) state = receive(deadline);
  if (state == Io::kDone) return {};
  HQL_TRY(std::exchange(trouble_, {}));
  if (state == Io::kLate) return base::make_error(base::Code::kTimeout, "the TLS handshake took too long");
  return base::make_error(base::Code::kProtocol, "it has closed the connection instead of speaking TLS");
}

base::Result<std::string> ClientSocket::own_host() const {
  sockaddr_storage own{};
  socklen_t size = sizeof own;
  if (::getsockname(fd_, reinterpret_cast<sockaddr*>(&own), &size) != 0)
    return base::make_error(base::Code::kIo, "cannot find the own address: " + base::errno_text(errno));
  HQL_ASSIGN(address, parse_address(address_text(reinterpret_cast<const sockaddr*>(&own)), "the own address"));
  return address.host;
}

base::Result<Digest> ClientSocket::channel_binding() const { return tls_->channel_binding(); }

bool ClientSocket::poll_for(short events, base::Micros deadline) const {
  while (true) {
    const base::Micros left = std::max<base::Micros>(0, deadline - now());
    const base::Micros left_ms = std::min<base::Micros>((left + base::kMillisecond - 1) / base::kMillisecond, 60'000);
    pollfd poll{.fd = fd_, .events = events, .revents = 0};
    const int ready = ::poll(&poll, 1, static_cast<int>(left_ms));
    if (ready > 0) return true;
    if (left == 0 || (ready == 0 && left_ms * base::kMillisecond >= left)) return false;
  }
}

ClientSocket::Io ClientSocket::receive(base::Micros deadline) {
  std::array<std::byte, kReadMax> buffer;  // not filled: recv() does it
  while (true) {
    const ssize_t count = ::recv(fd_, buffer.data(), buffer.size(), 0);
    if (count > 0) {
      const base::ByteView bytes = base::ByteView(buffer).first(static_cast<std::size_t>(count));
      if (tls_) return decrypt(bytes, deadline);
      input_.insert(input_.end(), bytes.begin(), bytes.end());
      return Io::kDone;
    }
    if (count == 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)) return Io::kClosed;
    if (errno != EINTR && !poll_for(POLLIN, deadline)) return Io::kLate;
  }
}

ClientSocket::Io ClientSocket::decrypt(base::ByteView bytes, base::Micros deadline) {
  const TlsErrors of_the_host;
  const base::Status read = tls_->receive(bytes, [this](base::ByteView plain) {
    input_.insert(input_.end(), plain.begin(), plain.end());
    return true;
  });
  const Io sent = send_bytes(tls_->take_output(), deadline);
  if (!read) trouble_ = read;
  return !read || (tls_->finished_by_peer() && input_.empty()) ? Io::kClosed : sent;
}

ClientSocket::Io ClientSocket::wait(base::Micros deadline) {
  Io state = Io::kDone;
  while (state == Io::kDone && taken_ == input_.size()) {
    input_.clear();
    taken_ = 0;
    state = receive(deadline);
  }
  return state;
}

ClientSocket::Io ClientSocket::write_with(int fd, base::ByteView bytes, base::Micros deadline) {
  iovec part{const_cast<std::byte*>(bytes.data()), bytes.size()};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof fd)] = {};
  msghdr message{.msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
  cmsghdr* const rights = CMSG_FIRSTHDR(&message);
  rights->cmsg_len = CMSG_LEN(sizeof fd);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  std::memcpy(CMSG_DATA(rights), &fd, sizeof fd);
  const ssize_t sent = ::sendmsg(fd_, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
  return sent > 0 ? write_all(bytes.subspan(static_cast<std::size_t>(sent)), deadline) : Io::kClosed;
}

ClientSocket::Io ClientSocket::read_all(base::MutableByteView out, base::Micros deadline) {
  while (!out.empty()) {
    if (const Io state = wait(deadline); state != Io::kDone) return state;
    const std::size_t count = std::min(out.size(), input_.size() - taken_);
    std::copy_n(input_.begin() + static_cast<std::ptrdiff_t>(taken_), count, out.begin());
    taken_ += count;
    out = out.subspan(count);
  }
  return Io::kDone;
}

ClientSocket::Io ClientSocket::write_all(base::ByteView bytes, base::Micros deadline) {
  if (!tls_) return send_bytes(bytes, deadline);
  if (!tls_->send({&bytes, 1})) return Io::kClosed;
  return send_bytes(tls_->take_output(), deadline);
}

ClientSocket::Io ClientSocket::send_bytes(base::ByteView bytes, base::Micros deadline) {
  while (!bytes.empty()) {
    const ssize_t count = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (count > 0) {
      bytes = bytes.subspan(static_cast<std::size_t>(count));
    } else if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
      if (!poll_for(POLLOUT, deadline)) return Io::kLate;
    } else if (!(count < 0 && errno == EINTR)) {
      return Io::kClosed;
    }
  }
  return Io::kDone;
}

}  // namespace net
