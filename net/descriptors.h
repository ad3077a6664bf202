// Which descriptors of this folder, and of the locks of data directories (server/start/data_dir_lock.h), are open, so that the
// child of a fork() can give them up (R2). A child that kept a socket would keep the connections of a dead node alive.
// Any thread. One bit per descriptor, which the child can read without a lock.
#pragma once

namespace net {

void track_descriptor(int fd);
void untrack_descriptor(int fd);

// For the child handler of pthread_atfork. Replaces every tracked descriptor by /dev/null, so that a later close() of
// its number cannot close a descriptor of the host. Async-signal-safe.
void abandon_descriptors() noexcept;

}  // namespace net
