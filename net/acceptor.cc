// See acceptor.h.
#include "net/acceptor.h"

#include <uv.h>

#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/descriptors.h"
#include "base/os/posix_env.h"

namespace net {

struct Acceptor::Watch {
  void start();
  void accept_some();
  void pause(int error);

  LoopLane& lane;
  int listener;  // -1: closed
  Accepted accepted;
  Failed failed;
  bool failing = false;
  uv_poll_t poll{};
  std::shared_ptr<Watch> self = {};  // the loop's reference, while the handle is open
};

void Acceptor::Watch::start() {
  if (listener < 0) return;
  const int rc = uv_poll_start(&poll, UV_READABLE, [](uv_poll_t* handle, int, int) {
    auto& watch = *static_cast<Watch*>(handle->data);
    watch.lane.guard([&] { watch.accept_some(); });
  });
  if (rc != 0) pause(rc);
}

void Acceptor::Watch::accept_some() {
  for (int taken = 0; taken < kAcceptsPerTurn && listener >= 0; ++taken) {
    sockaddr_storage address{};
    socklen_t size = sizeof address;
    auto* const peer = reinterpret_cast<sockaddr*>(&address);
    const int fd = ::accept4(listener, peer, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
      accepted(fd, peer);
    } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
      return pause(-errno);
    } else if (errno == EAGAIN) {
      failing = false;
      return;
    }  // any other error is that of a client that has gone
  }
}

void Acceptor::Watch::pause(int error) {
  constexpr base::Micros kPause = 100 * base::kMillisecond;
  lane.post_at(base::now() + kPause, [weak = std::weak_ptr<Watch>(self)] {
    if (const auto watch = weak.lock()) watch->start();
  });
  uv_poll_stop(&poll);
  if (std::exchange(failing, true)) return;
  const auto why = base::make_error(base::Code::kIo, std::string("cannot accept a connection: ") + uv_strerror(error));
  failed ? failed(why) : base::log_warn("net: " + why.message);
}

Acceptor::Acceptor(LoopLane& lane, int listener, Accepted accepted, Failed failed)
    : watch_(new Watch{lane, listener, std::move(accepted), std::move(failed)}) {
  CHECK(uv_poll_init(lane.loop(), &watch_->poll, listener) == 0);
  watch_->poll.data = watch_.get();
  watch_->self = watch_;
  watch_->start();
}

Acceptor::~Acceptor() {
  uv_close(reinterpret_cast<uv_handle_t*>(&watch_->poll),
           [](uv_handle_t* handle) { const auto last = std::move(static_cast<Watch*>(handle->data)->self); });
  base::close_tracked(std::exchange(watch_->listener, -1));
}

}  // namespace net
