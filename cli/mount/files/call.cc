// See call.h.
#include "cli/mount/files/call.h"

#include <atomic>
#include <cerrno>
#include <deque>
#include <memory>
#include <utility>

#include "base/lane.h"
#include "base/mutex.h"
#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

// Each connection may wait for the cluster, so each gets a thread if it needs one.
constexpr std::size_t kThreadsMax = 4096;
// The kernel reports only the first signal of a request, and not whether it kills.
constexpr base::Micros kLookEvery = 200 * base::kMillisecond;

struct Worker {
  base::Mutex mutex;
  fuse_req_t request GUARDED_BY(mutex) = nullptr;  // that has no answer yet
  pid_t thread GUARDED_BY(mutex) = 0;
  bool was_seen GUARDED_BY(mutex) = false;  // by a look
  const std::unique_ptr<base::ThreadLane> lane = base::ThreadLane::start("hql-fuse");
};

struct Workers {
  fuse_session* session = nullptr;
  std::atomic<int> idle = 0;
  std::atomic<bool> is_looking = false;
  const std::unique_ptr<base::ThreadLane> looks = base::ThreadLane::start("hql-killed");
  base::Mutex mutex = {};
  std::deque<Worker> all GUARDED_BY(mutex) = {};
};

Workers* g_workers = nullptr;  // they run until the process ends
thread_local Worker* g_worker = nullptr;

void look_later();

void answer_killed() {
  g_workers->is_looking = false;
  const base::MutexLock lock(g_workers->mutex);
  for (Worker& worker : g_workers->all) {
    const base::MutexLock own(worker.mutex);
    if (worker.request != nullptr && std::exchange(worker.was_seen, true) && is_dying(worker.thread))
      libfuse()->reply_err(std::exchange(worker.request, nullptr), EINTR);
    if (worker.request != nullptr) look_later();
  }
}

void look_later() {
  if (!g_workers->is_looking && !g_workers->is_looking.exchange(true))
    g_workers->looks->post_at(base::now() + kLookEvery, answer_killed);
}

void start_worker() {
  const base::MutexLock lock(g_workers->mutex);
  if (g_workers->all.size() == kThreadsMax) return;
  ++g_workers->idle;
  Worker& worker = g_workers->all.emplace_back();
  worker.lane->post([&worker] {
    g_worker = &worker;
    for (fuse_buf request{};;) {
      const int rc = libfuse()->receive(g_workers->session, &request);
      if (rc == -EINTR || rc == -EAGAIN) continue;
      if (rc <= 0) return;  // it was unmounted, and each call of the program fails
      if (--g_workers->idle == 0) start_worker();
      libfuse()->process(g_workers->session, &request);
      ++g_workers->idle;
    }
  });
}

bool is_interrupted() {
  const base::MutexLock lock(g_worker->mutex);
  return g_worker->request == nullptr || libfuse()->interrupted(g_worker->request) != 0;
}

}  // namespace

void start_serving(fuse_session* session) {
  g_workers = new Workers{session};
  start_worker();
}

Call::Call(fuse_req_t request) {
  const fuse_ctx* const context = libfuse()->context(request);
  requester = {context->pid, context->uid, context->gid, is_interrupted};
  const base::MutexLock lock(g_worker->mutex);
  g_worker->request = request;
  g_worker->thread = requester.thread;
  g_worker->was_seen = false;
  look_later();
}

bool Call::succeeds(int error) {
  base::MutexLock lock(g_worker->mutex);
  fuse_req_t request = std::exchange(g_worker->request, nullptr);
  lock.unlock();
  if (request != nullptr && error != 0) libfuse()->reply_err(request, explained(error));
  request_ = request;
  return request != nullptr && error == 0;
}

void Call::answer(int error) {
  if (succeeds(error)) libfuse()->reply_err(request_, 0);
}

}  // namespace cli::mount
