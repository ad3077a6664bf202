// Log: the audit log of a node (docs/operations/audit.md). Any thread. record() only queues; the lane hql-audit, which starts with the
// first entry, formats and writes. Lines that cannot be written stay queued, and the lane tries again every second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/config/config.h"
#include "server/audit/entry.h"
#include "server/audit/limiter.h"
#include "server/audit/operation.h"
#include "server/backup/lazy_lane.h"

namespace audit {

class Log {
 public:
  static constexpr std::size_t kQueuedMax = 4096;  // entries; more are counted
  // Gets what an operator must know about the log itself. On the lane, or inside stop().
  using Tell = std::function<void(const std::string&)>;

  Log(const node::Config& config, Tell tell);
  ~Log() { lane_.stop(); }
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  [[nodiscard]] bool is_on() const { return to_stderr_ || !path_.empty(); }
  // Never waits for the disk.
  void record(Entry entry);
  // Writes what is queued, and joins the lane. `tell` is not called afterwards. Idempotent.
  void stop();

 private:
  struct Queued {
    Entry entry;
    base::Micros time = 0;  // wall clock
  };
  void enqueue(Entry entry) REQUIRES(mutex_);
  void end_period();
  void take_queued();
  bool write_taken();
  void drain();

  const std::string path_;  // "": no file
  const std::string data_dir_;
  const bool to_stderr_;
  const base::NodeId node_;
  const Tell tell_;
  base::Mutex mutex_;
  std::vector<Queued> queued_ GUARDED_BY(mutex_);
  std::uint64_t overflowed_ GUARDED_BY(mutex_) = 0;
  Limiter limiter_ GUARDED_BY(mutex_);
  bool in_period_ GUARDED_BY(mutex_) = false;  // end_period() is posted
  bool draining_ GUARDED_BY(mutex_) = false;   // drain() is posted, or runs
  bool stopped_ GUARDED_BY(mutex_) = false;
  // Used only on lane_, and by stop() after the lane has ended.
  std::string taken_;    // lines that are not in the file yet
  std::string trouble_;  // what was told last; "": the last write succeeded
  backup::LazyLane lane_;
};

// Shared by the node and by the operations under way, which may end after it.
using SharedLog = std::shared_ptr<Log>;
inline Operation::Sink sink_of(SharedLog log) {
  return [log = std::move(log)](Entry entry) { log->record(std::move(entry)); };
}

}  // namespace audit
