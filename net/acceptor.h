// Acceptor: takes the connections of a listening socket. Loop lane.
//
// It replaces uv_listen(), which never returns to its loop while the process is out of descriptors (libuv 1.44).
#pragma once

#include <sys/socket.h>

#include <functional>
#include <memory>

#include "base/result.h"
#include "net/loop_lane.h"

namespace net {

class Acceptor {
 public:
  static constexpr int kAcceptsPerTurn = 32;

  // The callee owns `fd`, which does not block.
  using Accepted = std::function<void(int fd, const sockaddr* peer)>;
  // Connections wait in the kernel until accept(2) works again. Called once for each such period.
  using Failed = std::function<void(const base::Error& why)>;

  // Takes `listener`, a tracked descriptor (base/os/descriptors.h) that does not block. Without `failed`, errors are logged.
  Acceptor(LoopLane& lane, int listener, Accepted accepted, Failed failed = {});
  ~Acceptor();
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

 private:
  struct Watch;
  std::shared_ptr<Watch> watch_;
};

}  // namespace net
