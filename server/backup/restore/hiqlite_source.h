// HiqliteSource: where one backup of Hiqlite is, in a file or in a bucket. hiqlite_backup.h reads it. Any thread, blocking.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "node/config/config.h"
#include "server/backup/keys.h"
#include "server/backup/restore/hiqlite_backup.h"
#include "server/backup/restore/restore_plan.h"
#include "server/backup/store/store.h"

namespace backup {

// Whether the id of a backup is a name such as Hiqlite gives: "backup_node_1_1767225600.sqlite". None of ours is, and no path.
bool is_hiqlite_backup_name(const std::string& id);
// kArgument: `wish` also has a time, an index or a cluster, which a backup of Hiqlite cannot be asked for.
base::Status names_only_a_backup(const RestoreWish& wish);
// Whether a file begins as an encrypted backup of Hiqlite does.
bool is_encrypted_hiqlite_backup(const std::string& path);
// For a server without a backup of ours, the end of a message: the newest backup of Hiqlite there, and how it is restored. "": it has none.
std::string hint_at_hiqlite_backups(Store& store);

class HiqliteSource {
 public:
  // `stopping` becomes true: a call that runs ends with kStopped.
  static HiqliteSource file(std::string path, const std::atomic<bool>& stopping);
  // Hiqlite knows no `s3_prefix`, so `name` is the whole key. Errors: those of open_s3().
  static base::Result<HiqliteSource> object(const node::Config& config, std::string name,
                                            const std::atomic<bool>& stopping);

  // Whether it is there, and its key is right. kNotFound, and the errors of read_hiqlite_backup().
  [[nodiscard]] base::Status probe(const Keys& keys) const;
  // Writes it as a SQLite file into a work folder (work_folder.h), which is created. Returns the path of the file, which is synced.
  [[nodiscard]] base::Result<std::string> fetch(base::Env& env, const Keys& keys, const std::string& folder) const;

 private:
  HiqliteSource(std::unique_ptr<Store> store, std::string name, const std::atomic<bool>& stopping)
      : store_(std::move(store)), name_(std::move(name)), stopping_(&stopping) {}
  base::Status read(Output& to, const Keys& keys, Extent extent) const;

  std::unique_ptr<Store> store_;  // null: `name_` is a path
  std::string name_;
  const std::atomic<bool>* stopping_;
};

}  // namespace backup
