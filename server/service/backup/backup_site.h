// BackupSite: what all backup work of a node shares: its targets, its keys, its stop, and what it tells people. Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/os/spare_room.h"
#include "server/audit/log.h"
#include "server/backup/alarms.h"
#include "server/backup/restore/restorer.h"
#include "server/backup/settings.h"
#include "server/backup/target.h"

namespace server {

// What one kind of work is doing, for people; "": nothing.
class Activity {
 public:
  void say(std::string what) {
    const base::MutexLock lock(mutex_);
    text_ = std::move(what);
  }
  [[nodiscard]] std::string text() const {
    const base::MutexLock lock(mutex_);
    return text_;
  }

 private:
  mutable base::Mutex mutex_;
  std::string text_ GUARDED_BY(mutex_);
};

class BackupSite {
 public:
  // `is_held`: see backup::TargetParams.
  BackupSite(node::Node& given, node::Config settings, const std::atomic<bool>& is_held);
  // Touches no store. kConfig: a key or a value of the configuration is wrong.
  base::Status open(const backup::Settings& settings, const base::ThreadLane::FailureHandler& on_failure);

  // The target of that name; with "", all of them. kArgument.
  [[nodiscard]] base::Result<std::vector<backup::Target*>> targets_named(const std::string& name) const;
  // The target of that name; with "", the one where a restore looks: the server if there is one. kArgument.
  [[nodiscard]] base::Result<backup::Target*> target_named(const std::string& name) const;
  // A folder in the data directory.
  [[nodiscard]] std::string room(const std::string& name) const { return config.data_dir + "/" + name; }
  // Restores into `folder`. It shows its progress in `restoring`, ends with the node, and tells the target about damage.
  base::Result<backup::Restored> restore(base::Env& files, backup::Target& target, const std::string& folder,
                                         const backup::RestoreWish& wish);

  node::Node& node;
  const node::Config config;  // with the settings of the cluster, as they were when this object was made
  const std::atomic<bool>& held;
  audit::SharedLog audit;
  base::SpareRoom env;  // for the files of backups
  backup::Keys keys;
  std::atomic<bool> stopping{false};  // the node begins to stop
  std::atomic<bool> stopped{false};   // the time for the log's tail is over
  backup::Alarms alarms;              // of no single target
  Activity making;
  Activity restoring;
  std::vector<std::unique_ptr<backup::Target>> targets;  // the folder, then the server
};

}  // namespace server
