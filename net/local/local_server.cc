// The Unix socket's server side on the loop lane; see net/local/local_server.h.
#include "net/local/local_server.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <future>
#include <map>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/os/descriptor_limit.h"
#include "base/os/descriptors.h"
#include "base/text/c_locale.h"
#include "net/acceptor.h"
#include "net/local/local_wire.h"
#include "net/local/request_stream.h"
#include "net/stream.h"

namespace net {
namespace {

constexpr int kBacklog = 128;
// More are closed at once. Each SQLite connection of an attached process that has written, locked or listened is a client.
constexpr std::size_t kClientsMax = 65536;
constexpr std::size_t kPendingMax = 64;  // requests of one client without a reply; above this, reading pauses
constexpr std::size_t kUnreadRepliesMax = std::size_t{128} << 20;  // a client that does not read its replies is closed

// The answer does not wait for the request, so the descriptor is free at once. Every client numbers its requests from 1.
void refuse_first_request(int fd, const base::Error& why) {
  const ReplyFrame frame = frame_of(1, why);
  base::Writer out;
  out.raw(frame.header);
  out.raw(frame.payload);
  const base::Bytes bytes = out.take();
  (void)::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  ::close(fd);
}

}  // namespace

class LocalServer::Impl : public std::enable_shared_from_this<LocalServer::Impl> {
 public:
  Impl(LoopLane& lane, std::string path, SocketPath socket_path, int fd, struct stat file)
      : lane_(lane), path_(std::move(path)), socket_path_(std::move(socket_path)), fd_(fd), file_(file) {}
  ~Impl() {
    if (fd_ < 0) return;
    base::close_tracked(fd_);
    remove_file();
  }

  void start(Handler handler, Ended ended);
  void stop();
  LoopLane& lane() { return lane_; }
  Stream* stream_for(std::uint64_t client);  // null: it has gone

 private:
  class Client;

  void on_incoming(int fd);
  void remove_file() {
    struct stat now {};
    if (::lstat(path_.c_str(), &now) == 0 && now.st_ino == file_.st_ino && now.st_dev == file_.st_dev)
      ::unlink(path_.c_str());
  }

  LoopLane& lane_;
  const std::string path_;
  const SocketPath socket_path_;
  int fd_;
  const struct stat file_;  // the socket file that we bound; no other file is removed
  std::optional<Acceptor> acceptor_;
  Handler handler_;
  Ended ended_;
  std::map<std::uint64_t, std::shared_ptr<Client>> clients_;
  std::uint64_t last_client_ = 0;
  bool stopped_ = false;
};

// One connection. The server and the loop (while the handle is open) share it. Replies hold only a weak reference.
class LocalServer::Impl::Client final : public Stream::Owner,
                                        public std::enable_shared_from_this<LocalServer::Impl::Client> {
 public:
  Client(Impl& server, LoopLane& lane, std::uint64_t number)
      : server_(&server), lane_(lane), number_(number), stream_(lane) {}

  bool accept(int fd) {
    if (stream_.accept(shared_from_this(), fd, Stream::Kind::kUnix) != 0) return false;
    update_reading();
    return true;
  }

  Stream& stream() { return stream_; }

  void close() {
    server_ = nullptr;
    stream_.close();
  }

 private:
  // Removes this client from the server and closes it.
  void end() {
    const auto keep = shared_from_this();
    Impl* const server = server_;
    close();
    if (server == nullptr || server->clients_.erase(number_) == 0) return;
    if (server->ended_) server->ended_(number_);
  }

  void update_reading() {
    if (stream_.read(!refused_ && pending_ < kPendingMax) != 0) end();
  }

  void on_end(int) override { end(); }

  void on_bytes(base::ByteView bytes) override {
    input_.add(bytes);
    take_requests();
  }

  void take_requests() {
    while (!stream_.closed() && !refused_ && pending_ < kPendingMax) {
      const RequestStream::Next next = input_.next();
      if (next.kind == RequestStream::Next::Kind::kMore) break;
      if (next.kind == RequestStream::Next::Kind::kWrong) return end();
      if (next.kind == RequestStream::Next::Kind::kTooLarge) {
        refused_ = true;
        update_reading();
        return answer(next.id, too_large(next.size));
      }
      ++pending_;
      server_->handler_(number_, next.bytes, make_reply(next.id));
    }
    if (stream_.closed()) return;
    input_.tidy();
    update_reading();
  }

  Reply make_reply(std::uint64_t id) {
    // All copies of one std::function share this flag: only the first call counts.
    auto used = std::make_shared<bool>(false);
    return [weak = weak_from_this(), used, id](base::Result<base::Bytes> result) {
      const auto client = weak.lock();
      if (std::exchange(*used, true) || !client) return;
      CHECK(client->lane_.is_current());
      client->answer(id, std::move(result));
      client->replied();
    };
  }

  // There is room for the next request. Requests that have already arrived
  // are handled by a task of the loop, not inside the caller's call.
  void replied() {
    --pending_;
    if (stream_.closed() || pending_ + 1 != kPendingMax) return;
    lane_.post([weak = weak_from_this()] {
      const auto client = weak.lock();
      if (client && !client->stream_.closed()) client->take_requests();
    });
  }

  void answer(std::uint64_t id, base::Result<base::Bytes> result) {
    if (stream_.closed()) return;
    const auto frame = std::make_shared<ReplyFrame>(frame_of(id, std::move(result)));
    const std::array<base::ByteView, 2> parts = {frame->header, frame->payload};
    if (stream_.unsent() + frame->payload.size() > kUnreadRepliesMax || stream_.write(parts, frame) != 0) end();
  }

  void on_written(std::size_t, int status) override {
    if (!stream_.closed() && (status < 0 || (refused_ && stream_.unsent() == 0))) end();
  }

  Impl* server_;  // null after close()
  LoopLane& lane_;
  const std::uint64_t number_;
  Stream stream_;
  RequestStream input_;
  std::size_t pending_ = 0;
  bool refused_ = false;  // it ends when it has heard why
};

void LocalServer::Impl::start(Handler handler, Ended ended) {
  CHECK(lane_.is_current());
  CHECK(!acceptor_);
  if (stopped_) return;
  handler_ = std::move(handler);
  ended_ = std::move(ended);
  acceptor_.emplace(lane_, std::exchange(fd_, -1), [this](int fd, const sockaddr*) { on_incoming(fd); });
}

void LocalServer::Impl::on_incoming(int fd) {
  if (base::reserve_of(fd) != base::Reserve::kNone) return refuse_first_request(fd, base::note_refused_connection());
  const auto client = std::make_shared<Client>(*this, lane_, ++last_client_);
  if (!client->accept(fd) || clients_.size() >= kClientsMax) return client->close();
  clients_[last_client_] = client;
}

void LocalServer::Impl::stop() {
  if (std::exchange(stopped_, true)) return;
  for (const auto& [number, client] : std::exchange(clients_, {})) client->close();
  if (acceptor_) remove_file();
  acceptor_.reset();
}

namespace {

base::Error bind_error(const std::string& path, int error) {
  const bool permission = error == EACCES || error == EPERM || error == EROFS;
  const base::Code code = permission        ? base::Code::kPermission
                          : error == ENOENT ? base::Code::kNotFound
                                            : base::Code::kAddress;
  return base::make_error(code, path + ": " + base::errno_text(error));
}

// Whether a process accepts connections at the address. A full queue (EAGAIN) also counts as an answer.
// A file that this user may not open does not count: the caller holds the
// lock of the data directory, so its owner cannot be behind that file.
bool somebody_answers(const sockaddr_un& address) {
  const int fd = base::socket_tracked(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK);
  if (fd < 0) return true;
  const bool answers = ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
                       (errno != ECONNREFUSED && errno != ENOENT && errno != EACCES);
  base::close_tracked(fd);
  return answers;
}

}  // namespace

base::Result<std::unique_ptr<LocalServer>> LocalServer::listen(LoopLane& lane, const std::string& path) {
  HQL_ASSIGN(socket_path, SocketPath::open(path));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  ::memcpy(address.sun_path, socket_path.short_path().c_str(), socket_path.short_path().size() + 1);
  struct stat file {};
  if (::lstat(path.c_str(), &file) == 0) {
    if (!S_ISSOCK(file.st_mode)) {
      return base::make_error(base::Code::kExists,
                              path + ": is there and is not a socket; remove it or choose another `data_dir`");
    }
    if (somebody_answers(address)) {
      return base::make_error(base::Code::kOwned,
                              path + ": another process answers on it; another node needs its own `data_dir`");
    }
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) return bind_error(path, errno);
  }
  const int fd = base::socket_tracked(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK);
  if (fd < 0) return base::make_error(base::Code::kAddress, "cannot make a socket: " + base::errno_text(errno));
  // Set the mode of the socket before bind(2): the file then has it from
  // the start. Do not change the umask, which belongs to the whole process.
  const bool bound =
      ::fchmod(fd, 0600) == 0 && ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  if (!bound || ::listen(fd, kBacklog) != 0 || ::lstat(path.c_str(), &file) != 0) {
    const int error = errno;
    base::close_tracked(fd);
    if (bound) ::unlink(path.c_str());
    return bind_error(path, error);
  }
  return std::unique_ptr<LocalServer>(
      new LocalServer(std::make_shared<Impl>(lane, path, std::move(socket_path), fd, file)));
}

LocalServer::LocalServer(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
LocalServer::~LocalServer() { stop(); }
void LocalServer::start(Handler handler, Ended ended) { impl_->start(std::move(handler), std::move(ended)); }

Stream* LocalServer::Impl::stream_for(std::uint64_t client) {
  const auto found = clients_.find(client);
  return found != clients_.end() ? &found->second->stream() : nullptr;
}

namespace {

std::optional<ucred> credentials_of(const Stream* stream) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (stream == nullptr || ::getsockopt(stream->fd(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return std::nullopt;
  return peer;
}

}  // namespace

std::uint32_t LocalServer::pid_of(std::uint64_t client) const {
  const auto peer = credentials_of(impl_->stream_for(client));
  return peer ? static_cast<std::uint32_t>(peer->pid) : 0;
}

std::optional<std::uint32_t> LocalServer::uid_of(std::uint64_t client) const {
  const auto peer = credentials_of(impl_->stream_for(client));
  return peer ? std::optional<std::uint32_t>(peer->uid) : std::nullopt;
}

int LocalServer::take_descriptor(std::uint64_t client) {
  Stream* const stream = impl_->stream_for(client);
  return stream != nullptr ? stream->take_descriptor() : -1;
}

void LocalServer::stop() {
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

}  // namespace net
