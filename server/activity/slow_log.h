// SlowLog: the newest rows of hql_slow_log that this node has recorded. They are in memory only. Any thread.
#pragma once

#include <cstddef>
#include <deque>
#include <string>

#include "base/mutex.h"
#include "base/text/json.h"
#include "node/config/config.h"

namespace server {

class SlowLog {
 public:
  static constexpr std::size_t kRowsMax = 200;

  // A host that has not asked for it gets no lines on its standard error (R2).
  explicit SlowLog(const node::Config& config) : self_(config.node_id), prints_(config.given("slow_log_ms")) {}

  // `row` is from slow_json() or checked_slow().
  void add(base::Json row);
  base::Json rows();

 private:
  const base::NodeId self_;
  const bool prints_;
  base::Mutex mutex_;
  std::deque<std::string> rows_ GUARDED_BY(mutex_);  // as JSON, the newest first
};

}  // namespace server
