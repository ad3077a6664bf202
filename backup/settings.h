// The keys of the configuration that only backup/ can read. For a node that starts, and for `hiqlite check-config`. Any thread.
#pragma once

#include <string>

#include "backup/moment.h"
#include "base/result.h"
#include "node/config.h"

namespace backup {

// What a new cluster begins with.
struct RestoreSetting {
  std::string file;    // a plain SQLite file; "": a backup
  bool local = false;  // from the folder, even when there is a server
  std::string id;      // "": the best backup for `moment`
  Moment moment;
};
// Of `backup_restore`, which is set. kConfig.
base::Result<RestoreSetting> restore_setting(const node::Config& config);

// Reads `backup_cron`, `backup_restore`, `enc_keys` and `enc_key_active`. kConfig names the one that is wrong.
base::Status check_settings(const node::Config& config);

}  // namespace backup
