// The keys of the configuration that only backup/ can read. For a node that starts, and for `hiqlite check-config`. Any thread.
#pragma once

#include <string>
#include <vector>

#include "backup/cron.h"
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
  std::uint64_t cluster = 0;  // RestoreWish::cluster
  bool or_empty = false;      // a store without any backup is no error
};
// Of `backup_restore`, which is set. kConfig.
base::Result<RestoreSetting> restore_setting(const node::Config& config);

// The value of `backup_cron` or `backup_verify_cron`, which `key` names. Nothing: it is empty. kConfig.
base::Result<std::optional<Cron>> cron_setting(const std::string& key, const std::string& text);
// `backup_dir`, or its default.
std::string backup_folder(const node::Config& config);

// Reads `backup_cron`, `backup_verify_cron`, `backup_restore`, `enc_keys` and `enc_key_active`. kConfig names the one that is wrong.
base::Status check_settings(const node::Config& config);
// For people: settings that are allowed, but will not do what they seem to.
std::vector<std::string> doubtful_settings(const node::Config& config);

}  // namespace backup
