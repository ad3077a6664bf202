// StatusBoard: what the node shows of itself. Made on the loop lane, read from any thread.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/apply/databases.h"
#include "node/apply/pending_data.h"
#include "node/cluster/members.h"
#include "node/cluster/peers.h"
#include "node/forward/statements.h"
#include "node/health.h"
#include "node/loop_watch.h"
#include "node/node.h"
#include "node/read/read_lease.h"
#include "node/snapshot/catchup.h"
#include "node/snapshot/copy_server.h"
#include "node/storage/disk_room.h"
#include "wal/log.h"

namespace node {

class StatusBoard {
 public:
  StatusBoard(Site& site, Driver& driver, const DiskRoom& room, const Bootstrap& bootstrap, const Peers& peers,
              const Members& members, Databases& databases, const Statements& statements, const Catchup& catchup,
              const CopyServer& copies, const Health& health, const PendingData& pending, const ReadLease& read_lease,
              const wal::Log& log);

  // --- loop lane
  void refresh();
  // Why nothing can be written here now, for people.
  [[nodiscard]] base::Error unavailable() const;
  [[nodiscard]] bool disk_full() const { return driver_.full() || room_.full(); }
  void wait_healthy(base::Micros deadline, std::function<void(base::Status)> done);
  void settle();
  void expire();
  void abandon(const base::Error& why);

  // --- any thread: as of the last refresh, with fresh indexes. The state is "stalled" if the refreshes have ceased.
  [[nodiscard]] NodeStatus status() const;
  [[nodiscard]] std::vector<DatabaseStatus> databases(base::DatabaseId after, std::size_t max) const;
  [[nodiscard]] raft::Status raft_status() const;

 private:
  struct Waiter {
    base::Micros deadline = 0;
    std::function<void(base::Status)> done;
  };
  [[nodiscard]] std::string state_word() const;
  // Of a state in which the node has a leader and yet is not healthy.
  [[nodiscard]] std::optional<base::Error> reason_of(const std::string& state) const;
  [[nodiscard]] std::string how_to_enter() const;
  [[nodiscard]] std::string not_formed() const;
  [[nodiscard]] std::vector<MemberStatus> members(const raft::Status& raft) const;
  void count_losses(NodeStatus& next, const raft::Status& raft) const;

  Site& site_;
  Driver& driver_;
  const DiskRoom& room_;
  const Bootstrap& bootstrap_;
  const Peers& peers_;
  const Members& members_;
  Databases& databases_;
  const Statements& statements_;
  const Catchup& catchup_;
  const CopyServer& copies_;
  const Health& health_;
  const PendingData& pending_;
  const ReadLease& read_lease_;
  const wal::Log& log_;
  std::vector<Waiter> waiters_;
  std::atomic<std::uint64_t> durable_index_{0};
  mutable base::Mutex mutex_;
  mutable LoopWatch loop_watch_ GUARDED_BY(mutex_);
  NodeStatus shown_ GUARDED_BY(mutex_);
  raft::Status shown_raft_ GUARDED_BY(mutex_);
};

}  // namespace node
