// Freshness: what a read waits for at each level (vfs/read_level.h, ARCHITECTURE 8).
//
//   linearizable   a ReadIndex barrier for its database
//   bounded        the same, unless an earlier barrier is young enough
//   current        nothing while this node has a read lease; else a barrier for its database, or the next lease
//   local          only explicit transactions come here, so that their first write does not find an old snapshot. They wait as
//                  for `current`, but never fail, and not at all on a learner or without a leader
//
// Loop lane; fresh_for() from any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/read/read_lease.h"
#include "vfs/read_level.h"

namespace node {

class Freshness {
 public:
  using Done = std::function<void(base::Status)>;

  Freshness(Site& site, Driver& driver, const Databases& databases, Reads& reads, ReadLease& lease)
      : site_(site), driver_(driver), databases_(databases), reads_(reads), lease_(lease) {}

  // As in vfs::Gate.
  [[nodiscard]] base::Micros fresh_for(const vfs::ReadLevel& level);
  void freshen(const std::string& database, const vfs::ReadLevel& level, base::Micros deadline, Done done);

  // The lease was renewed, the leader has changed, time has passed, or the node has ended.
  void update();

 private:
  struct Waiter {
    Done done;                     // empty: it is answered
    base::Micros gives_up_at = 0;  // of a transaction; 0: it is a reader
    bool is_overdue = false;
  };
  using WaiterPtr = std::shared_ptr<Waiter>;  // shared with the callbacks of its barrier

  void await_barrier(const std::string& database, base::Micros deadline, Done done);
  void await_current(const std::string& database, base::Micros deadline, Done done);
  void await_for_transaction(const std::string& database, Done done);
  [[nodiscard]] bool transactions_wait() const;
  void finish(const WaiterPtr& waiter, const base::Status& status);

  Site& site_;
  Driver& driver_;
  const Databases& databases_;
  Reads& reads_;
  ReadLease& lease_;
  std::atomic<base::Micros> fresh_at_{0};       // uptime; all databases have what was acknowledged before it
  std::atomic<bool> transactions_wait_{false};  // transactions_wait()
  bool awaits_all_ = false;                     // a barrier will raise fresh_at_ when all databases have its index
  std::list<WaiterPtr> waiters_;
  std::size_t overdue_ = 0;  // barriers that their transactions have given up
};

}  // namespace node
