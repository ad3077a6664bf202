// Backups: what an owned node does with backup/. It answers the calls about backups, keeps the schedules, and makes each full backup once
// for all targets (server/backup/target.h). Any thread. The work has threads of its own, which begin with the first of it.
#pragma once

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/rpc/call.h"
#include "server/api/admin/backup_health.h"
#include "server/service/backup/backup_schedule.h"
#include "server/service/backup/backup_site.h"
#include "server/service/backup/cluster_restore.h"
#include "server/service/service.h"

namespace server {

class Backups : public std::enable_shared_from_this<Backups> {
 public:
  struct Parts {  // all outlive the object
    node::Node& node;
    const audit::SharedLog& audit;
    base::Lane& loop;
    const std::atomic<bool>& held;  // see backup::TargetParams
    base::ThreadLane::FailureHandler on_failure;
  };
  // If the keys of `config` do not work, the object stores nothing, and has an alarm. It is shared with whoever reads its status.
  static base::Result<std::shared_ptr<Backups>> make(const Parts& parts, node::Config config);
  ~Backups();
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  void start();
  // A stop has three steps, on one thread. Before the node stops: if the stored log lacks its full backup, makes one
  // until `deadline` (Env::now()). Then ends all work but the storing of the log, and nothing is answered any more.
  void begin_stop(base::Micros deadline);
  // When the node has stopped, and commits nothing more: begins to store the end of the log.
  void store_tail();
  // Before the node's lanes stop: waits for that until `deadline` (Env::now()), and joins the threads.
  // kIo: the stored log still lacks its full backup.
  base::Status end_stop(base::Micros deadline);
  // In place of those three, while the node runs on with other settings.
  void retire();

  // The operations kBackup to kDeleteBackup and kBackupRanges of client/rpc/call.h. `done` on the loop lane.
  void serve(rpc::Call call, const Answered& done);
  // How far continuous backup has read the log; without it, UINT64_MAX. `done` at once, or on the loop lane.
  void log_read(const std::function<void(base::Result<base::Index>)>& done);
  // server/service/backup/backup_restores.h, on the caller's thread.
  base::Result<std::string> past(const std::string& name, const std::string& at);
  // JSON: `backup` in hql_status().
  [[nodiscard]] std::string status() const;
  [[nodiscard]] http::BackupHealth health() const;
  // What the backups of this node leave out, for people; "": nothing.
  [[nodiscard]] std::string warning() const;
  [[nodiscard]] bool is_restoring() const { return restoring_; }

 private:
  using Targets = std::vector<backup::Target*>;
  using Text = base::Result<std::string>;
  using Made = std::function<void(const Text& id)>;
  enum class Occasion : std::uint8_t {
    kOrdered,  // by a call or the schedule
    kNeeded,   // by a target; not stored if it is no better than the last one
  };

  Backups(const Parts& parts, node::Config config);

  // `done` on any thread, when all of `targets` have the backup or have failed.
  void make_backup(Targets targets, Occasion occasion, const Made& done);
  base::Result<backup::PackedBackup> pack_backup();
  void hand_out(const Targets& targets, const std::shared_ptr<const backup::PackedBackup>& backup, const Made& done);
  [[nodiscard]] bool awaits_data(const node::NodeStatus& status) const;  // any thread
  void tell_warning();                                                   // any thread
  Text run(const rpc::Call& call);
  Text list(const rpc::Call& call);
  Text verify(const std::string& what);
  base::Status remove(const std::string& what);
  base::Result<base::Index> last_stored();

  // clock_lane_
  void tick();
  void begin_cluster();
  void look_for_late_backups();
  void start_targets();
  void make_due_backups(const node::NodeStatus& status);
  void verify_if_due(const node::NodeStatus& status);
  // Loop lane.
  void watch_door();
  void watch_door_at(base::Micros time);  // any thread
  // The thread that stops.
  [[nodiscard]] bool owes_base() const;
  void store_base(base::Micros deadline);
  void end_work();

  BackupSite site_;
  base::Status usable_;  // else why its keys do not work
  base::Lane& loop_;
  std::atomic<bool> restoring_{false};  // clients wait for `backup_restore`, of this node or another
  std::atomic<bool> verifying_{false};  // by the schedule

  mutable base::Mutex mutex_;
  std::string last_ GUARDED_BY(mutex_);                   // id
  base::Micros last_at_ GUARDED_BY(mutex_) = 0;           // http::BackupHealth
  base::Micros verified_at_ GUARDED_BY(mutex_) = 0;       // the same
  base::Micros verify_failed_at_ GUARDED_BY(mutex_) = 0;  // wall clock

  // clock_lane_
  std::optional<ClusterRestore> first_;         // until a new cluster has what it begins with
  std::optional<backup::RestoreSetting> late_;  // its setting after that, while the cluster may still restore
  std::optional<BackupSchedule> backups_;
  std::optional<BackupSchedule> verifications_;
  bool has_warned_ = false;
  // The thread that stops.
  bool started_ = false;
  bool led_ = false;
  bool owed_base_ = false;  // owes_base() after the last commit
  std::vector<std::future<void>> tails_;

  backup::LazyLane clock_lane_;
  backup::LazyLane maker_lane_;
  backup::LazyLane restore_lane_;  // restores and verifications
  backup::LazyLane list_lane_;     // short calls
};

}  // namespace server
