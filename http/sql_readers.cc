// See sql_readers.h.
#include "http/sql_readers.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "base/log.h"
#include "http/share.h"

namespace http {
namespace {

constexpr std::size_t kReadersMax = 32;  // a thread and its connections take some megabytes at most

constexpr std::size_t kWaitingMax = 1000;  // requests; each holds its statements in memory

}  // namespace

bool SqlReaders::full(const Account* user) {
  const base::MutexLock lock(mutex_);
  return has_share_of_queue(waiting_, user, kWaitingMax);
}

bool SqlReaders::has_its_share(const Account* user) const {
  if (user == nullptr) return false;
  std::size_t held = 0;
  std::size_t used = 0;
  for (const auto& reader : readers_) {
    if (reader->user == user) ++held;
    if (reader->user != nullptr) ++used;
  }
  return has_share(held, used, kReadersMax);
}

bool SqlReaders::run(Work work, const Account* user) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return false;
  waiting_.push_back({std::move(work), user});
  if (has_its_share(user)) return true;  // a thread takes it when it is done
  Reader* free = nullptr;
  for (const auto& reader : readers_)
    if (!reader->busy) free = reader.get();
  if (free == nullptr) {
    if (readers_.size() >= kReadersMax) return true;  // the next one that is done takes it
    readers_.push_back(std::make_unique<Reader>());
    free = readers_.back().get();
    free->lane = base::ThreadLane::start("hql-http-sql");
    free->connections = std::make_unique<SqlConnections>(SqlSite{node_, watch_, stopping_});
  }
  free->busy = true;
  free->lane->post([this, free] { serve(*free); });
  return true;
}

void SqlReaders::serve(Reader& reader) {
  for (;;) {
    Work work;
    {
      const base::MutexLock lock(mutex_);
      reader.user = nullptr;
      auto next = waiting_.begin();
      while (next != waiting_.end() && has_its_share(next->user)) ++next;
      if (next == waiting_.end()) {
        reader.busy = false;
        one_ended_.notify_all();
        return;
      }
      work = std::move(next->work);
      reader.user = next->user;
      waiting_.erase(next);
    }
    try {
      work(*reader.connections);
    } catch (const std::exception& error) {  // no memory: the client sees its connection end, and the node goes on
      base::log_warn(std::string("http: a read ended early: ") + error.what());
      reader.connections->close();
    }
  }
}

bool SqlReaders::any_busy() const {
  return std::any_of(readers_.begin(), readers_.end(), [](const auto& reader) { return reader->busy; });
}

bool SqlReaders::stop(base::Micros deadline) {
  std::vector<std::unique_ptr<Reader>> readers;
  std::deque<Waiting> dropped;
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    dropped = std::exchange(waiting_, {});
    while (any_busy())
      if (!one_ended_.wait_until(mutex_, deadline) && any_busy()) return false;
    readers = std::exchange(readers_, {});
  }
  for (const auto& reader : readers) {
    reader->lane->post([connections = reader->connections.get()] { connections->close(); });
    reader->lane->stop();
  }
  return true;
}

}  // namespace http
