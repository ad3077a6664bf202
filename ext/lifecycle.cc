// Exit and fork of the host process (ext/lifecycle.h).
#include "ext/lifecycle.h"

#include <openssl/crypto.h>
#include <pthread.h>

#include <cstdlib>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "vfs/process/fork.h"

namespace ext {
namespace {

struct Registry {
  base::Mutex mutex;
  std::vector<std::function<void()>> stops GUARDED_BY(mutex);
  std::vector<ForkHandlers> forks GUARDED_BY(mutex);
  bool exit_handler_installed GUARDED_BY(mutex) = false;
};

// Never destroyed, because it is used while the process ends.
Registry& registry() {
  static Registry* const instance = new Registry;
  return *instance;
}

void run_stops() noexcept {
  Registry& all = registry();
  while (!vfs::inherits_files()) {
    std::function<void()> stop;
    {
      const base::MutexLock lock(all.mutex);
      if (all.stops.empty()) return;
      stop = std::move(all.stops.back());
      all.stops.pop_back();
    }
    stop();
  }
}

// fork() copies only one thread. The mutex is held during the fork, so that the lists in the child are complete.
void before_fork() NO_THREAD_SAFETY_ANALYSIS {
  Registry& all = registry();
  all.mutex.lock();
  for (const ForkHandlers& each : all.forks)
    if (each.before) each.before();
}
void after_fork_in_parent() NO_THREAD_SAFETY_ANALYSIS {
  Registry& all = registry();
  for (const ForkHandlers& each : all.forks)
    if (each.in_parent) each.in_parent();
  all.mutex.unlock();
}
void after_fork_in_child() NO_THREAD_SAFETY_ANALYSIS {
  Registry& all = registry();
  for (const ForkHandlers& each : all.forks)
    if (each.in_child()) vfs::inherit_files();
  all.mutex.unlock();
}

}  // namespace

base::Status install_lifecycle() {
  registry();
  if (pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child) != 0)
    return base::make_error(base::Code::kInternal, "pthread_atfork: out of memory");
  return base::ok();
}

void register_stop(std::function<void()> stop) {
  Registry& all = registry();
  const base::MutexLock lock(all.mutex);
  all.stops.push_back(std::move(stop));
  if (std::exchange(all.exit_handler_installed, true)) return;
  // Exit handlers run in reverse order, and OpenSSL's must not run before ours.
  // So either it is installed already, or this keeps OpenSSL from installing one.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  std::atexit(run_stops);
}

void register_fork(ForkHandlers handlers) {
  Registry& all = registry();
  const base::MutexLock lock(all.mutex);
  all.forks.push_back(std::move(handlers));
}

}  // namespace ext
