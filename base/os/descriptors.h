// The descriptors that a forked child must give up (R2). With a file it would keep its parent's OFD locks, with a socket the port or the
// connections of a dead node. In the child each is replaced by /dev/null, so that a later close() of its number cannot close one of the host.
// Any thread.
#pragma once

#include "base/result.h"

namespace base {

// Installs the handlers for pthread_atfork, once. It must come before all other handlers of ours: a fork then takes their mutexes first, and a
// thread may open or close a file while it holds one of them.
Status watch_descriptors_for_fork();

// Like open(2) with mode 0600, socket(2) and close(2); no fork can fall between the call and the record of it. The descriptor is O_CLOEXEC.
// That of a file is never 0, 1 or 2: a host may run with stderr closed, and would print into the file. -1 and errno on failure.
int open_tracked(const char* path, int flags);
int socket_tracked(int family, int type);
void close_tracked(int fd);

// For a connection that libuv or accept(2) has made. A child that was forked before this call keeps it.
void track_descriptor(int fd);

// For a descriptor that libuv closes. Forks wait while this lives, so close it meanwhile; take no mutex, and call nothing of this file.
// `fd` may be -1.
class ClosingDescriptor {
 public:
  explicit ClosingDescriptor(int fd);
  ~ClosingDescriptor();
  ClosingDescriptor(const ClosingDescriptor&) = delete;
  ClosingDescriptor& operator=(const ClosingDescriptor&) = delete;
};

}  // namespace base
