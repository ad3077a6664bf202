// See slow_log.h.
#include "server/activity/slow_log.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "server/activity/rows.h"

namespace server {

void SlowLog::add(base::Json row) {
  if (row["node"].is_null()) row["node"] = self_.value;
  if (prints_) log_slow(row);
  std::string text = base::dump_json(row);
  const base::MutexLock lock(mutex_);
  rows_.push_front(std::move(text));
  if (rows_.size() > kRowsMax) rows_.pop_back();
}

base::Json SlowLog::rows() {
  base::Json all = base::Json::array();
  const base::MutexLock lock(mutex_);
  for (const std::string& row : rows_) all.push_back(base::read_json_or_discard(row));
  return all;
}

}  // namespace server
