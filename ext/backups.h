// Backups: what an owned node does with backup/: makes backups when somebody asks and at the times of `backup_cron`, stores the log while it grows
// (`backup_continuous`), and restores. Any thread. The work has threads of its own, which begin with the first of it.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/cron.h"
#include "backup/keys.h"
#include "backup/restorer.h"
#include "backup/shipper.h"
#include "backup/store.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "base/spare_room.h"
#include "ext/call.h"
#include "ext/cluster_restore.h"
#include "ext/service.h"
#include "http/backup_health.h"
#include "node/node.h"

namespace ext {

class Backups {
 public:
  // kConfig: a key or a value of the configuration is wrong.
  static base::Result<std::unique_ptr<Backups>> make(node::Node& node, base::Lane& loop,
                                                     base::ThreadLane::FailureHandler on_failure);
  ~Backups() { stop(); }
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  void start();
  // Ends what runs, as soon as it can, and joins the threads. Then nothing is answered.
  void stop();
  // The operations kBackup to kDeleteBackup of ext/call.h. `done` on the loop lane.
  void serve(Call call, const Answered& done);
  // How far continuous backup has read the log; without it, UINT64_MAX. `done` at once, or on the loop lane.
  void log_read(const std::function<void(base::Result<base::Index>)>& done);
  // A plain file with the database as it was at a time, for reading. The caller's thread. It goes when there are many, or at the next start.
  base::Result<std::string> past(const std::string& name, const std::string& at);
  // JSON: what runs, the last backup, and how far the log is stored.
  [[nodiscard]] std::string status() const;
  [[nodiscard]] http::BackupHealth health() const;

 private:
  Backups(node::Node& node, base::Lane& loop, base::ThreadLane::FailureHandler on_failure);
  using Stores = std::vector<std::unique_ptr<backup::Store>>;
  // The folder, and the server when there is one. The last one is where a restore looks first.
  [[nodiscard]] base::Result<Stores> stores(base::Env& env) const;
  [[nodiscard]] base::Result<Stores> stores() { return stores(env_); }
  [[nodiscard]] std::string room(const std::string& what) const { return node_.config().data_dir + "/" + what; }

  // To work_lane_. False: the node is stopping.
  bool post(base::Task task);
  base::Result<base::Bytes> run(const Call& call);
  base::Result<base::Index> last_stored();
  // `target`: "local" or "s3"; "": all stores.
  base::Result<std::string> make_one(const std::string& target);
  base::Result<std::string> list(const std::string& target);
  base::Result<std::string> restore(const std::string& wish);
  base::Status wait_until_stored(backup::Store& store, const std::string& folder, backup::RestoreWish& wish);
  base::Result<std::string> verify(const std::string& id);
  base::Status remove(const std::string& id);
  void remove_old(backup::Store& store, bool is_local);

  void tick();  // every second, on log_lane_
  void begin_cluster();
  void look_at_clock();
  [[nodiscard]] int rank() const;  // 0: this node makes the backup; else how many others do it first
  void ship();
  void begin_log(backup::Source& source);
  void say(const std::string& what);  // what runs, for people
  void failed(const std::string& what, const base::Error& why);

  node::Node& node_;
  base::Lane& loop_;
  const base::ThreadLane::FailureHandler on_failure_;
  base::SpareRoom env_;  // for the files of backups
  backup::Keys keys_;
  std::optional<backup::Cron> cron_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> restoring_{false};  // there is first_

  mutable base::Mutex mutex_;
  std::unique_ptr<base::ThreadLane> work_lane_ GUARDED_BY(mutex_);
  std::unique_ptr<base::ThreadLane> log_lane_ GUARDED_BY(mutex_);
  std::string running_ GUARDED_BY(mutex_);
  std::string last_ GUARDED_BY(mutex_);          // id
  base::Micros last_at_ GUARDED_BY(mutex_) = 0;  // http::BackupHealth
  std::string error_ GUARDED_BY(mutex_);
  base::Index stored_ GUARDED_BY(mutex_);  // the log, up to here
  base::Micros stored_at_ GUARDED_BY(mutex_) = 0;

  // log_lane_.
  std::optional<ClusterRestore> first_;  // until a new cluster has what it begins with
  struct Turn {
    base::Micros due = 0;  // when cron_ said so; wall clock
    base::Micros at = 0;   // when this node makes that backup, if no other has
  };
  std::optional<base::Micros> due_;  // the next time
  std::optional<Turn> turn_;
  base::Micros look_at_ = 0;  // when begin_log() looks again
  Stores shipped_to_;
  std::vector<std::unique_ptr<backup::Shipper>> shippers_;  // one for each store
};

}  // namespace ext
