// ClusterRestore: a new cluster begins with the databases and caches of a backup (`backup_restore`). Its leader writes them as any client
// would, so every node gets them. Meanwhile clients wait (node/apply/door.h). Counters tell that it was done, so that it is never done twice:
//
//   no counter, no data       the leader restores           hiqlite:restoring = 1, hiqlite:restore-term = its term
//   it dies, or loses office  the next one starts again     hiqlite:restoring = 2
//   all is written            the doors open                hiqlite:restored:2 = 1
//
// The doors open when the newest attempt was completed. So a leader that was replaced, and does not know it yet, opens nothing.
// A leader begins only if it can read the backup. When it does not begin, a follower that can read it asks for the leadership.
// An empty folder may be the mount point of a late volume. So `latest_or_empty` looks again until the cluster has data.
// With the data directories of Hiqlite, a node has the backup if its directory is complete (hiqlite_takeover.h).
// One thread, blocking.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "server/backup/restore/hiqlite_source.h"
#include "server/backup/settings.h"
#include "server/service/backup/backup_site.h"
#include "server/service/backup/hiqlite_takeover.h"

namespace server {

// How often a node without `backup_restore` looks whether another one restores.
inline constexpr base::Micros kDoorLook = 200 * base::kMillisecond;

// Whether there is something to restore, and its key is known. False only for `latest_or_empty`.
base::Result<bool> find_restore_source(const backup::RestoreSetting& setting, backup::Store& store,
                                       const backup::Keys& keys);
// For a cluster that is done with the setting: whether it has started empty, and still has no data.
bool may_restore_later(BackupSite& site, const backup::RestoreSetting& setting);
// The same, and its folder now has backups that restore, all of other clusters.
bool has_late_backups(BackupSite& site, const backup::RestoreSetting& setting);

// The backup of Hiqlite that `setting` names, after a try of its key. Nothing: it names none, or a plain file.
base::Result<std::optional<backup::HiqliteSource>> find_hiqlite_backup(const node::Config& config,
                                                                       const backup::RestoreSetting& setting,
                                                                       const backup::Keys& keys,
                                                                       const std::atomic<bool>& stopping);

class ClusterRestore {
 public:
  ClusterRestore(BackupSite& site, backup::RestoreSetting setting)
      : site_(site), node_(site.node), setting_(std::move(setting)) {}

  [[nodiscard]] const backup::RestoreSetting& setting() const { return setting_; }
  // Before clients come.
  void begin();
  // Looks what is to be done now, and does it. Call it again while it returns false.
  base::Result<bool> go_on();

 private:
  [[nodiscard]] std::int64_t counter(const std::string& name) const;
  [[nodiscard]] std::int64_t attempts() const;  // that were begun
  [[nodiscard]] bool is_done() const;
  [[nodiscard]] backup::Target& target() const;
  base::Status step(const node::NodeStatus& status);
  // Whether there is something to restore. False only for `latest_or_empty`.
  base::Result<bool> probe();
  base::Status await_volume();
  base::Status revoke_empty_start();
  // Whether this node is one that can restore from its directory of Hiqlite.
  base::Result<bool> has_complete_directory(const node::NodeStatus& status);
  base::Status take_lead(const node::NodeStatus& status);
  base::Status start_empty(const node::NodeStatus& status);
  base::Status attempt(const node::NodeStatus& status);
  base::Result<bool> has_client_data();
  base::Status finish();
  void tell(const std::string& text);
  // The value of a counter after this was added, when everything before it was applied.
  base::Result<std::int64_t> add(const std::string& counter, std::int64_t amount);
  base::Result<bool> was_done();
  [[nodiscard]] base::Status is_newest() const;  // kLeaseLost: another leader has started again
  base::Status drop(const std::string& database);
  base::Result<cache::Applied> apply(cache::Command command);
  base::Status write_databases();
  base::Status write_file(const std::string& path, const std::string& origin);
  base::Status write_shared(const cache::State& shared);

  BackupSite& site_;
  node::Node& node_;
  const backup::RestoreSetting setting_;
  std::optional<HiqliteTakeover> takeover_;
  std::optional<backup::HiqliteSource> source_;  // found by probe(): a backup of Hiqlite that is not imported as it is
  std::int64_t attempt_ = 0;                     // of this node; it goes on with it after an error
  bool found_ = false;                           // probe() has found the backup
  bool told_ = false;                            // the log says what became of the setting
  bool began_empty_ = false;                     // this node had no data when it started
  bool may_drop_ = false;                        // no database is a client's
  base::Term term_;                              // the last one seen
  base::Micros act_at_ = 0;                      // Env::now(); nothing is tried before
  base::Micros unmounted_since_ = 0;             // Env::now()
};

}  // namespace server
