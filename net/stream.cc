// See stream.h. libuv ends all requests of a handle before it calls that handle closed, so they need no reference of their own.
#include "net/stream.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <vector>

#include "base/os/descriptors.h"

namespace net {
namespace {

// One buffer for each thread is enough: libuv asks for it right before it reads, and returns it right after.
void give_read_buffer(uv_handle_t*, std::size_t, uv_buf_t* out) {
  thread_local std::array<std::byte, std::size_t{64} << 10> buffer;
  *out = buffer_of(buffer);
}

Stream& stream_of(void* data) { return *static_cast<Stream*>(data); }

// poll() always reports POLLERR and POLLHUP too.
bool has_event(int fd, short events) {
  pollfd polled{fd, events, 0};
  return ::poll(&polled, 1, 0) == 1;
}

}  // namespace

struct Stream::Write {
  uv_write_t request{};
  std::shared_ptr<const void> keeps;  // the caller's parts
  base::Bytes encrypted;              // instead of them
  std::size_t size = 0;               // for the owner
  std::size_t bytes = 0;              // on the socket
};

template <class Work>
void Stream::guard(const Work& work) noexcept {
  bool done = false;
  lane_.guard([&] {
    work();
    done = true;
  });
  if (!done) lane_.guard([&] { owner_->on_exception(); });
}

int Stream::open(std::shared_ptr<Owner> owner, Kind kind) {
  const int rc = kind == Kind::kTcp ? uv_tcp_init(lane_.loop(), tcp()) : uv_pipe_init(lane_.loop(), &handle_.pipe, 1);
  handle_.any.data = this;
  if (rc == 0) owner_ = std::move(owner);
  return rc;
}

int Stream::connected(int status) {
  if (status == 0 && uv_fileno(&handle_.any, &fd_) == 0) base::track_descriptor(fd_);
  return status;
}

int Stream::accept(std::shared_ptr<Owner> owner, int fd, Kind kind) {
  int rc = open(std::move(owner), kind);
  if (rc == 0) rc = kind == Kind::kTcp ? uv_tcp_open(tcp(), fd) : uv_pipe_open(&handle_.pipe, fd);
  if (rc != 0) ::close(fd);
  return connected(rc);
}

// libuv hands a descriptor out only inside a handle.
int Stream::take_descriptor() {
  auto carrier = std::make_unique<uv_pipe_t>();
  if (closed_ || uv_pipe_pending_count(&handle_.pipe) == 0 || uv_pipe_init(lane_.loop(), carrier.get(), 0) != 0)
    return -1;
  auto* const handle = reinterpret_cast<uv_handle_t*>(carrier.release());
  int fd = -1;
  if (uv_accept(raw(), reinterpret_cast<uv_stream_t*>(handle)) == 0 && uv_fileno(handle, &fd) == 0)
    fd = ::fcntl(fd, F_DUPFD_CLOEXEC, 0);
  uv_close(handle, [](uv_handle_t* closed) { delete reinterpret_cast<uv_pipe_t*>(closed); });
  return fd;
}

int Stream::connect(const sockaddr* address) {
  return uv_tcp_connect(&connect_, tcp(), address, [](uv_connect_t* request, int status) {
    Stream& self = stream_of(request->handle->data);
    if (!self.closed_) self.guard([&] { self.owner_->on_connected(self.connected(status)); });
  });
}

int Stream::read(bool wanted) {
  if (closed_ || wanted == reading_) return 0;
  reading_ = wanted;
  if (!wanted) return uv_read_stop(raw());
  const int rc = uv_read_start(raw(), give_read_buffer, [](uv_stream_t* stream, ssize_t count, const uv_buf_t* buffer) {
    Stream& self = stream_of(stream->data);
    if (self.closed_ || count == 0) return;
    if (count < 0) self.reading_ = false;  // libuv has stopped
    self.guard([&] {
      if (count < 0) return self.owner_->on_end(static_cast<int>(count));
      self.owner_->on_bytes({reinterpret_cast<const std::byte*>(buffer->base), static_cast<std::size_t>(count)});
    });
  });
  reading_ = rc == 0;
  return rc;
}

base::Status Stream::decrypt(base::ByteView bytes, const std::function<void(base::ByteView)>& take) {
  base::Status done = tls_->receive(bytes, [&](base::ByteView plain) {
    take(plain);
    return !closed_;
  });
  // The handshake goes on, or the peer hears what was wrong with it.
  const int rc = !closed_ && tls_->has_output() ? write({}, nullptr) : 0;
  if (done && rc != 0) return base::make_error(base::Code::kIo, uv_strerror(rc));
  return done;
}

int Stream::write(std::span<const base::ByteView> parts, std::shared_ptr<const void> keeps, std::size_t size) {
  auto write = std::make_unique<Write>();
  std::vector<uv_buf_t> buffers;
  buffers.reserve(parts.size());
  if (tls_) {
    if (!parts.empty() && (!tls_->ready() || !tls_->send(parts))) return UV_EPROTO;
    write->encrypted = tls_->take_output();
    buffers.push_back(buffer_of(write->encrypted));
  } else {
    write->keeps = std::move(keeps);
    for (const base::ByteView part : parts) buffers.push_back(buffer_of(part));
  }
  for (const uv_buf_t& buffer : buffers) write->bytes += buffer.len;
  write->size = size;
  write->request.data = write.get();
  const int rc = uv_write(&write->request, raw(), buffers.data(), static_cast<unsigned>(buffers.size()),
                          [](uv_write_t* request, int status) {
                            const std::unique_ptr<Write> done(static_cast<Write*>(request->data));
                            Stream& self = stream_of(request->handle->data);
                            self.unsent_ -= done->bytes;
                            self.guard([&] { self.owner_->on_written(done->size, status); });
                          });
  if (rc == 0) unsent_ += write.release()->bytes;  // the callback deletes it
  return rc;
}

int Stream::finish() {
  if (closed_ || std::exchange(finished_, true)) return 0;
  if (tls_) tls_->finish();
  const int rc = tls_ && tls_->has_output() ? write({}, nullptr) : 0;
  return rc != 0 ? rc : uv_shutdown(&shutdown_, raw(), [](uv_shutdown_t*, int) {});
}

bool Stream::peer_has_ended() const { return has_event(fd_, POLLRDHUP); }

bool Stream::is_broken() const { return has_event(fd_, 0); }

void Stream::say_goodbye() {
  if (!tls_ || !owner_ || closed_) return;
  tls_->finish();
  const base::Bytes last = tls_->take_output();
  const uv_buf_t buffer = buffer_of(last);
  if (!last.empty()) uv_try_write(raw(), &buffer, 1);
}

void Stream::close(Closing how) {
  reading_ = false;
  if (std::exchange(closed_, true) || !owner_) return;
  const base::ClosingDescriptor closing(std::exchange(fd_, -1));
  const uv_close_cb release = [](uv_handle_t* handle) {
    // This may be the last reference. Then the owner, and this stream in it, are destroyed here.
    const std::shared_ptr<Owner> last = std::move(stream_of(handle->data).owner_);
    last->on_closed();
  };
  if (how != Closing::kReset || uv_tcp_close_reset(tcp(), release) != 0) uv_close(&handle_.any, release);
}

}  // namespace net
