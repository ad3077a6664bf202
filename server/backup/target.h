// Target: one store of a running node, and all the work for it. Each kind of work has a thread, so that none waits for another, and no
// target for another target:
//
//   hql-ship     the writer stores the log once a second                         shipper.h
//   hql-survey   lists the store; the writer then compacts the stored log        coverage.h, compactor.h, succession.h
//   hql-upload   stores full backups, then removes old ones                      upload.h, retention.h
//
// The writer of a store is the leader, or a follower if the leader does not have that store (duty.h). Any thread.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "server/backup/alarms.h"
#include "server/backup/full/maker.h"
#include "server/backup/lazy_lane.h"
#include "server/backup/log/compactor.h"
#include "server/backup/log/coverage.h"
#include "server/backup/log/shipper.h"

namespace backup {

// Where a target is, and how it is reached.
struct TargetParams {
  std::string name;            // "local" or "s3"
  std::string duty;            // the same on all nodes that have this store; empty: a marker in the store tells it
  const node::Config& config;  // outlives the target
  Keys keys;
  int keep_days = 0;
  std::string folder;                 // for work files; its parent exists
  std::unique_ptr<Store> patient;     // for backups and restores. Its transfers end with `stopping`.
  std::unique_ptr<Store> quick;       // for work that is repeated anyway. Its transfers end with `stopped`.
  const std::atomic<bool>& stopping;  // the node begins to stop
  const std::atomic<bool>& stopped;   // the time for the log's tail is over
  const std::atomic<bool>& held;  // the node may lack settings of its cluster, such as the key, so it stores nothing
  base::Env& env;                 // for large work files
  base::ThreadLane::FailureHandler on_failure;
};

inline constexpr base::Micros kBehindAfter = 60 * base::kSecond;

struct TargetReport {
  std::optional<Restorable> restorable;  // nothing: no restore works now, or the store was not listed yet
  std::optional<base::Micros> lag;       // on the writer: the age of the oldest commit that cannot be restored
  base::Index shipped;                   // on the node that stores the log: up to here; else {}
  base::Micros shipped_at = 0;           // Env::now() when that was all of it
  base::Micros newest_taken = 0;         // of the newest usable backup; 0: none
  std::string duty;                      // empty: not known yet
  bool is_behind = false;                // the store has lacked a commit for kBehindAfter
  std::string running;                   // for people
  std::string error;
};

class Target {
 public:
  Target(node::Node& node, TargetParams params);

  // Begins to survey the store, and to store the log if the configuration says so. Idempotent.
  void start();
  // Whether the store had a complete full backup and the log after it without a gap, when it last answered.
  // Also true if catch_up() has found that the store is ahead of this node.
  [[nodiscard]] bool has_base();
  // For a stop: lists the store once more, unless the last listing has failed. The future is ready after that.
  std::future<void> survey_again();
  // For a stop: stores the log now, and brings has_base() up to date. The future is ready after one attempt.
  std::future<void> catch_up();
  // Call it after the node has stopped cleanly, while its lanes run. Stores what is left of the log, if this node has to.
  // `leads`: it led when the stop began, or knew no leader. The future is ready when that is done, or `stopped` is true.
  std::future<void> store_tail(bool leads);
  // After `stopped` became true. Joins the threads.
  void stop();

  [[nodiscard]] bool started() const { return started_; }
  [[nodiscard]] const std::string& name() const { return params_.name; }
  [[nodiscard]] Store& store() const { return *params_.patient; }

  [[nodiscard]] TargetReport report();

  // Whether a full backup has to be made now, without anybody asking: the log has none before it, a gap, or only an old one; or one has failed.
  [[nodiscard]] bool wants_backup();
  // A backup will be made for it; upload(), backup_failed() or a successful decline_repeat() follows.
  void expect_backup();
  [[nodiscard]] bool expects_backup() const;
  // A scheduled backup was left out, because the one before is still on its way. It is made up for.
  void skip_backup();
  void upload(std::shared_ptr<const PackedBackup> backup, const std::function<void(const base::Status&)>& done);
  void backup_failed(const base::Error& why);
  // True: `backup` is partial, and the store has a recent one that lacks the same databases. So retries fill no store.
  bool decline_repeat(const PackedBackup& backup);
  // A restore could not read this object. It is marked in the store, and the leader makes a new backup if need be.
  void found_damaged(const std::string& key, const std::string& why);
  // Lists the store now, on the caller's thread.
  void refresh();

 private:
  [[nodiscard]] bool is_writer(const node::NodeStatus& status) const;
  std::string find_duty(const node::NodeStatus& status);
  void choose_writer(const node::NodeStatus& status);
  void watch_other_writer(const Survey& survey, const node::NodeStatus& status);
  void ship_round();
  base::Result<bool> ship();
  void survey_round();
  base::Result<Inventory> survey();
  void warn_if_unrestored(const node::NodeStatus& status) REQUIRES(judge_mutex_);
  base::Status watch_other_clusters(const Inventory& inventory, const node::NodeStatus& status);
  void compact(const Inventory& inventory, const node::NodeStatus& status);
  void judge();
  void tidy();
  void end_backup(const base::Status& outcome);
  void say(std::string what);

  node::Node& node_;
  const TargetParams params_;
  Catalog catalog_;
  Coverage coverage_;
  Alarms alarms_;
  std::atomic<bool> started_{false};
  std::atomic<bool> has_ended_{false};
  std::atomic<bool> writes_as_follower_{false};
  std::atomic<bool> survey_wanted_{true};
  std::atomic<bool> tidying_{false};
  base::Micros created_at_ = 0;                // wall clock
  std::atomic<bool> has_watched_{false};       // watch_other_clusters() has run
  std::atomic<std::uint64_t> predecessor_{0};  // the cluster of the newest backup before this cluster's first
  std::atomic<bool> is_ahead_{false};          // the store has entries that this node lacks
  std::atomic<bool> missed_backup_{false};     // one has failed or was skipped since the last upload

  mutable base::Mutex mutex_;
  TargetReport report_ GUARDED_BY(mutex_);  // `shipped`, `shipped_at`, `duty`, `is_behind` and `running`
  base::Index awaited_ GUARDED_BY(mutex_);  // from the writer on another node
  base::Micros awaited_since_ GUARDED_BY(mutex_) = 0;
  base::Micros complete_at_ GUARDED_BY(mutex_) = 0;  // wall clock until which every commit is known to be stored
  int expected_ GUARDED_BY(mutex_) = 0;              // backups
  base::Micros owed_since_ GUARDED_BY(mutex_) = 0;   // wall clock; a backup newer than this is needed; 0: none is
  base::Micros retry_at_ GUARDED_BY(mutex_) = 0;     // Env::now(); no automatic backup before
  base::Micros retry_pause_ GUARDED_BY(mutex_) = 0;
  bool has_base_ GUARDED_BY(mutex_) = false;
  base::Mutex judge_mutex_;  // so that an old verdict never replaces a newer one
  bool knows_origin_ GUARDED_BY(judge_mutex_) = false;

  // ship_lane_
  Source source_;
  Shipper shipper_;
  base::Micros chosen_at_ = 0;  // since when the duty has been this node's; 0: it is not
  // survey_lane_
  Compactor compactor_;
  base::Micros surveyed_at_ = 0;
  base::Index surveyed_commit_;
  std::size_t object_count_ = 0;
  base::Micros tidied_at_;

  LazyLane ship_lane_;
  LazyLane survey_lane_;
  LazyLane upload_lane_;
};

}  // namespace backup
