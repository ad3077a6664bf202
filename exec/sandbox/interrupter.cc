// See interrupter.h. Lock order: the poller's mutex, an Interrupter's mutex, whatever the callback takes.
#include "exec/sandbox/interrupter.h"

#include <unistd.h>

#include <atomic>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/lane.h"
#include "base/os/forked_mutex.h"
#include "base/os/posix_env.h"

namespace exec {

class Interrupter::Poller {
 public:
  static std::shared_ptr<Poller> of_process() {
    struct Shared {
      base::Mutex mutex;
      base::ForkedMutex in_child{mutex};
      std::weak_ptr<Poller> poller;
      pid_t process = 0;  // a forked child has the parent's poller, but not its thread
    };
    static auto* const shared = new Shared;  // never destroyed: our threads may run during exit()
    const base::MutexLock lock(shared->mutex);
    std::shared_ptr<Poller> poller = shared->process == ::getpid() ? shared->poller.lock() : nullptr;
    if (poller) return poller;
    poller = std::make_shared<Poller>();
    shared->poller = poller;
    shared->process = ::getpid();
    return poller;
  }

  Poller() {
    lane_->post([this] { run(); });
  }
  ~Poller() {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    changed_.notify_one();
  }
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  void add(Interrupter* interrupter) {
    const base::MutexLock lock(mutex_);
    interrupters_.push_back(interrupter);
  }
  void remove(Interrupter* interrupter) {
    const base::MutexLock lock(mutex_);
    std::erase(interrupters_, interrupter);
  }
  void request_poll() {
    if (requested_) return;
    const base::MutexLock lock(mutex_);
    requested_ = true;
    changed_.notify_one();
  }

 private:
  // Two intervals are well below the 50 ms that the executor gives a statement to react to its limit.
  static constexpr base::Micros kInterval = 5 * base::kMillisecond;

  // One task, and not a timer for each poll: a timer needs memory, and the limits must hold without any.
  void run() {
    const base::MutexLock lock(mutex_);
    while (!stopping_) {
      while (!stopping_ && !requested_) changed_.wait(mutex_);
      const base::Micros due = base::now() + kInterval;
      while (!stopping_ && changed_.wait_until(mutex_, due)) continue;
      requested_ = false;
      for (Interrupter* const each : interrupters_)
        if (each->poll()) requested_ = true;
    }
  }

  base::Mutex mutex_;
  base::CondVar changed_;
  std::vector<Interrupter*> interrupters_ GUARDED_BY(mutex_);
  bool stopping_ GUARDED_BY(mutex_) = false;
  std::atomic<bool> requested_{false};  // written under mutex_
  // Declared last: its destructor joins the thread, which uses the other members.
  const std::unique_ptr<base::ThreadLane> lane_ = base::ThreadLane::start("hql-interrupt");
};

Interrupter::Interrupter(sqlite3* db, Callback callback, void* context)
    : db_(db), callback_(callback), context_(context), poller_(Poller::of_process()) {
  poller_->add(this);
}

Interrupter::~Interrupter() { poller_->remove(this); }

bool Interrupter::arm() {
  {
    const base::MutexLock lock(mutex_);
    if (armed_) return false;
    armed_ = true;
    polled_ = interrupted_ = false;
  }
  poller_->request_poll();
  return true;
}

void Interrupter::interrupt() {
  const base::MutexLock lock(mutex_);
  CHECK(armed_);
  interrupted_ = true;
  sqlite3_interrupt(db_);
}

bool Interrupter::disarm() {
  const base::MutexLock lock(mutex_);
  armed_ = false;
  return interrupted_;
}

void Interrupter::end_scope() {
  if (disarm()) clear_interrupt(db_);
}

// The first poll spares a scope, as the progress handler spares a short statement: a ROLLBACK may run after the deadline.
// Later polls repeat the interrupt, because SQLite forgets one that arrives before its statement starts.
bool Interrupter::poll() {
  const base::MutexLock lock(mutex_);
  if (armed_ && std::exchange(polled_, true) && callback_(context_) != 0) {
    interrupted_ = true;
    sqlite3_interrupt(db_);
  }
  return armed_;
}

std::unique_ptr<Interrupter> set_progress_handler(sqlite3* db, int instructions, Interrupter::Callback callback,
                                                  void* context) {
  if (sqlite3_progress_handler == nullptr) return std::make_unique<Interrupter>(db, callback, context);
  sqlite3_progress_handler(db, instructions, callback, context);
  return nullptr;
}

// SQLite clears its flag when a statement starts while no other one is active (sqlite3Step() in vdbeapi.c). But a blob handle
// is an active statement, one without SQL, and R*Tree keeps one until its write transaction ends. Even ROLLBACK would then fail.
// R*Tree and FTS call sqlite3_blob_reopen() before they use a kept handle, and that runs its statement again.
void clear_interrupt(sqlite3* db) {
  for (sqlite3_stmt* each = sqlite3_next_stmt(db, nullptr); each != nullptr; each = sqlite3_next_stmt(db, each))
    if (sqlite3_stmt_busy(each) != 0 && sqlite3_sql(each) == nullptr) sqlite3_reset(each);
}

}  // namespace exec
