// The keys of the configuration that only backup/ can read. For a node that starts, and for `hiqlite check-config`. Any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/config/config.h"
#include "server/backup/cron.h"
#include "server/backup/keys.h"
#include "server/backup/moment.h"

namespace backup {

// What a new cluster begins with.
struct RestoreSetting {
  std::string file;    // a plain SQLite file; "": a backup
  bool local = false;  // from the folder, even when there is a server
  std::string id;      // "": the best backup for `moment`
  Moment moment;
  std::uint64_t cluster = 0;  // RestoreWish::cluster
  bool or_empty = false;      // a store without any backup is no error
};

struct Settings {
  Keys keys;                              // `enc_keys`, `enc_key_active`
  std::optional<Cron> backups;            // `backup_cron`
  std::optional<Cron> verifications;      // `backup_verify_cron`
  std::optional<RestoreSetting> restore;  // `backup_restore`
  std::vector<std::string> doubts;        // for people: what is allowed, but will not do what it seems to
};
// kConfig names the key that is wrong.
base::Result<Settings> read_settings(const node::Config& config);

// `backup_dir`, or its default.
std::string backup_folder(const node::Config& config);

}  // namespace backup
