// See vfs/process/fork.h.
#include "vfs/process/fork.h"

#include <pthread.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <string>

#include "base/os/descriptors.h"
#include "base/os/forked_mutex.h"
#include "base/sqlite.h"

namespace vfs {
namespace {

std::atomic<unsigned> forks{0};
std::atomic<bool> inherits{false};

// In the order in which SQLite takes them inside each other. STATIC_VFS1 also guards the names of temporary files, which are random: so PRNG comes
// after it, and MAIN, for the default VFS, after that. STATIC_OPEN is not here. SQLite holds it only to open a shared cache, and calls our xOpen
// then, which takes mutexes that a fork has before these.
constexpr std::array kStaticMutexes = {SQLITE_MUTEX_STATIC_VFS1, SQLITE_MUTEX_STATIC_PRNG, SQLITE_MUTEX_STATIC_MASTER,
                                       SQLITE_MUTEX_STATIC_LRU,  SQLITE_MUTEX_STATIC_PMEM, SQLITE_MUTEX_STATIC_MEM};
std::array<sqlite3_mutex*, kStaticMutexes.size()> held{};

void before_fork() {
  for (sqlite3_mutex* const mutex : held) sqlite3_mutex_enter(mutex);
}
void after_fork_in_parent() {
  for (std::size_t left = held.size(); left > 0; --left) sqlite3_mutex_leave(held[left - 1]);
}
void after_fork_in_child() {
  forks.fetch_add(1);
  base::ForkedMutex::renew_all();
  after_fork_in_parent();
}

}  // namespace

unsigned fork_count() noexcept { return forks.load(std::memory_order_relaxed); }
bool inherits_files() noexcept { return inherits.load(std::memory_order_relaxed); }
void inherit_files() noexcept { inherits.store(true, std::memory_order_relaxed); }

base::Error forked_error() {
  return base::make_error(base::Code::kForked,
                          "this connection had a transaction or an unfinished statement when process " +
                              std::to_string(::getpid()) +
                              " was forked, and belongs to its parent; end them before the fork, or open the database "
                              "again in this process");
}

base::Status watch_sqlite_for_fork() {
  HQL_TRY(base::watch_descriptors_for_fork());
  static const int failed = [] {
    for (std::size_t at = 0; at < held.size(); ++at) held[at] = sqlite3_mutex_alloc(kStaticMutexes[at]);
    return ::pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
  }();
  if (failed == 0) return base::ok();
  return base::make_error(base::Code::kInternal, "pthread_atfork: out of memory");
}

}  // namespace vfs
