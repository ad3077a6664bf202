// What /ready and /metrics tell about the backups of this node (server/service/backup/backups.h). Value type.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"

namespace http {

struct TargetHealth {
  std::string name;
  base::Micros restorable_at = 0;   // wall clock; 0: no restore works now
  std::optional<base::Micros> lag;  // on its writer: the age of the oldest commit that cannot be restored
};

struct BackupHealth {
  bool restoring = false;    // `backup_restore` keeps clients out
  bool failing = false;      // hql_status() has the error
  base::Micros last_at = 0;  // wall clock of the last backup that reached all stores; 0: none since the start
  std::optional<base::Micros> log_lag;  // on the node that stores the log
  base::Micros verified_at = 0;         // wall clock of the last good verification; 0: none since the start
  std::vector<TargetHealth> targets;
  std::vector<std::string> duties;  // server/backup/duty.h
  std::vector<std::string> behind;  // names of targets: see backup::TargetReport
  bool is_current = false;          // backups are made by themselves, and a restore would work

  // Whether a node in this state serves clients.
  [[nodiscard]] bool is_ready(const std::string& state) const { return state == "healthy" && !restoring; }
};

}  // namespace http
