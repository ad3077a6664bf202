// See log.h.
#include "server/audit/log.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "server/audit/file.h"

namespace audit {

Log::Log(const node::Config& config, Tell tell)
    : path_(path_of(config)),
      data_dir_(config.data_dir),
      to_stderr_(config.audit_log == "stderr"),
      node_(config.node_id),
      tell_(std::move(tell)),
      lane_("hql-audit", [this](const std::string& what) {
        base::log_error("audit: lines may be lost: " + what);
        lane_.post_at(base::now() + base::kSecond, [this] { drain(); });
      }) {}

void Log::record(Entry entry) {
  if (!is_on()) return;
  shorten(entry);
  const base::MutexLock lock(mutex_);
  if (stopped_) return base::log_warn("audit: the node has stopped, so an operation that ended later has no last line");
  if (Limiter::applies_to(entry)) {
    if (!std::exchange(in_period_, true)) lane_.post_at(base::now() + Limiter::kPeriod, [this] { end_period(); });
    if (!limiter_.admit(entry)) return;
  }
  enqueue(std::move(entry));
}

void Log::enqueue(Entry entry) {
  if (queued_.size() < kQueuedMax)
    queued_.push_back({std::move(entry), base::posix_env().wall_clock()});
  else
    overflowed_ += std::max<std::uint64_t>(entry.count, 1);
  if (!std::exchange(draining_, true)) lane_.post([this] { drain(); });
}

void Log::end_period() {
  const base::MutexLock lock(mutex_);
  in_period_ = false;
  for (Entry& entry : limiter_.end_period()) enqueue(std::move(entry));
}

void Log::take_queued() {
  std::vector<Queued> queued;
  std::uint64_t overflowed = 0;
  {
    const base::MutexLock lock(mutex_);
    queued.swap(queued_);
    overflowed = std::exchange(overflowed_, 0);
  }
  for (const Queued& each : queued) taken_ += line_of(each.entry, node_, each.time);
  if (overflowed == 0) return;
  taken_ += line_of({"lost", {}, Outcome::kUnknown, {}, overflowed}, node_, base::posix_env().wall_clock());
  tell_(std::to_string(overflowed) + " lines of the audit log are lost, because they could not be written in time");
}

// False: some lines are left.
bool Log::write_taken() {
  if (taken_.empty()) return true;
  if (to_stderr_) {
    // Line by line: a pipe does not mix a short write with those of other processes.
    for (std::size_t at = 0, end = 0; (end = taken_.find('\n', at)) != std::string::npos; at = end + 1)
      base::write_output(STDERR_FILENO, taken_.substr(at, end + 1 - at));
    taken_.clear();
    return true;
  }
  const base::Status written = append(path_, data_dir_, taken_);
  const std::string trouble = written ? "" : written.error().message;
  if (std::exchange(trouble_, trouble) != trouble)
    tell_(written ? "the audit log is written again" : "the audit log is not written: " + trouble);
  return taken_.empty();
}

void Log::drain() {
  if (taken_.empty()) take_queued();
  if (!write_taken()) return lane_.post_at(base::now() + base::kSecond, [this] { drain(); });
  const base::MutexLock lock(mutex_);
  draining_ = !queued_.empty() && lane_.post([this] { drain(); });
}

void Log::stop() {
  {
    const base::MutexLock lock(mutex_);
    if (std::exchange(stopped_, true)) return;
  }
  lane_.stop();
  end_period();
  take_queued();
  if (write_taken()) return;
  tell_(std::to_string(std::count(taken_.begin(), taken_.end(), '\n')) +
        " lines of the audit log are lost at this stop: " + trouble_);
}

}  // namespace audit
