// The threads that take the kernel's requests, and Call: one request on such a thread.
// A thread that is killed while it waits for an answer cannot end. So its request is answered for it, while the work goes on.
#pragma once

#include "cli/mount/files/libfuse.h"
#include "cli/mount/files/requester.h"

namespace cli::mount {

// Once. Any thread.
void start_serving(fuse_session* session);

class Call {
 public:
  // Until succeeds(), the request may end at any time. Its arguments last as long as the callback.
  explicit Call(fuse_req_t request);

  Requester requester;

  // True: the caller must answer now. Otherwise the request has its answer.
  bool succeeds(int error);
  void answer(int error);

 private:
  fuse_req_t request_ = nullptr;
};

}  // namespace cli::mount
