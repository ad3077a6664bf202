// BackupSchedule: when this node makes a backup by `backup_cron`, and verifies one by `backup_verify_cron`. One thread.
#pragma once

#include <optional>

#include "node/node.h"
#include "server/backup/cron.h"

namespace server {

// The node whose work matters least to others goes first: a learner, for which no commit waits, then a follower, then the leader. Of two
// followers nobody knows who has more to do; the one with the lower number goes first. Returns how many go before this node.
int backup_rank(const node::NodeStatus& status);

class BackupSchedule {
 public:
  explicit BackupSchedule(const backup::Cron& cron) : cron_(cron) {}
  // About once a second, with the wall clock. When this node's turn has come, returns the time that the schedule named. Each of `rank`
  // nodes before it has had ten minutes since.
  std::optional<base::Micros> turn(base::Micros now, int rank);

 private:
  struct Turn {
    base::Micros due = 0;  // when the schedule said so
    base::Micros at = 0;   // when this node does it, if no other has
  };
  backup::Cron cron_;
  std::optional<base::Micros> due_;  // the next time
  std::optional<Turn> turn_;
};

}  // namespace server
