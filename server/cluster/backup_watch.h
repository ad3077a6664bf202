// BackupWatch: tells on every node that backups fall behind anywhere, and calls `heartbeat_url` while all is well (docs/operations/monitoring.md).
// The reserved cache names one node that makes backups. So the others notice when the last such node is gone. On the steward's lane.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "net/http_client.h"
#include "server/api/admin/warnings.h"
#include "server/backup/lazy_lane.h"
#include "server/cluster/cluster_entry.h"

namespace server {

class BackupWatch {
 public:
  BackupWatch(node::Node& node, const std::atomic<bool>& stopping, const base::ThreadLane::FailureHandler& on_failure);

  // Returns the warning that no running node makes backups any more, or "". `is_turned_off`: by the settings of the cluster.
  std::string find_orphans(const node::NodeStatus& status, bool is_turned_off);
  // `warnings`: of the whole cluster.
  void report(const http::Readings& readings, const std::vector<http::Warning>& warnings);
  void stop() { caller_.stop(); }

 private:
  void call(const std::string& url);

  node::Node& node_;
  const std::atomic<bool>& stopping_;
  const ClusterEntry maker_;
  base::Micros has_maker_at_;
  std::set<std::string> told_;
  std::atomic<base::Micros> call_at_{0};  // not earlier
  std::string call_trouble_;              // on caller_
  backup::LazyLane caller_;
};

// Pure. Whether backups are current and all members are healthy. `words`: the vitals of the connected nodes (R18).
bool is_all_well(const http::Readings& readings, const std::vector<http::Warning>& warnings,
                 const std::map<base::NodeId, std::string>& words);

}  // namespace server
