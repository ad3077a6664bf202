// LiveBackups: the Backups of a node, which are replaced when the settings of the cluster change their keys. Any thread.
// A replacement waits for the calls in progress, and new calls wait for it.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "server/service/backup/backups.h"

namespace server {

class LiveBackups {
 public:
  LiveBackups(node::Node& node, const audit::SharedLog& audit, base::Lane& loop,
              const base::ThreadLane::FailureHandler& on_failure);
  // Once, before anything else. kConfig: `backup_restore` cannot work with these keys.
  base::Status open();

  // As Backups::serve().
  void serve(rpc::Call call, const Answered& done);
  // Never null. For all other work; it may have stopped.
  [[nodiscard]] std::shared_ptr<Backups> current() const;
  // Takes the keys of node::Node::live_config(), if they have changed. It does not wait.
  void renew();
  // See backup::TargetParams::held.
  void hold(bool is_held) { held_ = is_held; }
  // Ends replacements, before current() is stopped. Waits for one that has begun.
  void freeze() { lane_.stop(); }

 private:
  void serve_held(const rpc::Call& call, const Answered& done, base::Micros deadline);
  void serve_now(rpc::Call call, const Answered& done);
  void replace();

  std::atomic<bool> held_{false};
  const Backups::Parts parts_;
  mutable base::Mutex mutex_;
  std::shared_ptr<Backups> current_ GUARDED_BY(mutex_);
  std::string keys_ GUARDED_BY(mutex_);  // with which `current_` was made
  std::size_t calls_ GUARDED_BY(mutex_) = 0;
  bool is_replacing_ GUARDED_BY(mutex_) = false;
  std::vector<base::Task> deferred_ GUARDED_BY(mutex_);
  backup::LazyLane lane_;
};

}  // namespace server
