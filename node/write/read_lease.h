// ReadLease: lets a transaction begin on a snapshot that has every acknowledged write (ARCHITECTURE 5.2).
//
// The leader's log has every entry before it commits. So has the log of a follower that holds a read lease
// (raft/read_lease.cc). On such a node a database is current when no transaction of another node waits in the log.
// SQL threads see that in a vfs::LeasePage, and come here only when they have to wait.
//
// A follower asks for the lease when a transaction first needs it, and renews it for a minute. So the commits of a
// cluster wait only for followers on which applications run explicit transactions.
//
// Loop lane; is_current() from any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/site.h"
#include "vfs/gate.h"

namespace node {

class ReadLease {
 public:
  ReadLease(Site& site, Driver& driver, Databases& databases) : site_(site), driver_(driver), databases_(databases) {}

  // As in vfs::Gate.
  [[nodiscard]] bool is_current(base::DatabaseId db) const { return page_.is_current(db, site_.now()); }
  void when_current(base::DatabaseId db, std::function<void()> done);
  void share(std::shared_ptr<vfs::LeasePage> page);

  // The core has put these entries into the log. They replace those that had their indexes.
  void appended(const std::vector<base::Entry>& entries);
  // Ignores the answers to other questions than its own.
  void on_result(const raft::ReadResult& result);
  // More is decided or published, the leader has changed, or the node has ended.
  void update();

 private:
  struct Transaction {
    base::DatabaseId db;
    base::Index index;
  };
  struct Waiter {
    base::DatabaseId db;
    base::Micros since = 0;
    std::function<void()> done;
    std::optional<base::Index> through;  // what it waits for; known once the lease covers `since`
  };
  struct Request {
    std::uint64_t context = 0;
    base::Micros at = 0;
    std::optional<base::Index> granted;  // the lease counts when this entry is decided here
  };
  [[nodiscard]] bool has_leader() const;
  [[nodiscard]] bool leads() const { return has_leader() && driver_.core().is_leader(); }
  [[nodiscard]] bool is_suspended() const { return !has_leader() || refused_ || late_.has_value(); }
  [[nodiscard]] bool is_published(const Transaction& transaction) const;
  [[nodiscard]] base::Index last_pending(base::DatabaseId db) const;
  void count(base::DatabaseId db, int change);
  void follow_leader();
  void ask();
  void renew_later();
  void give_up_late_waiters();
  void answer_waiters();
  void write_pages();

  Site& site_;
  Driver& driver_;
  Databases& databases_;
  vfs::LeasePage page_;
  std::shared_ptr<vfs::LeasePage> shared_;  // the copy for attached processes; shared with ext/attached_writers
  std::deque<Transaction> pending_;         // of other nodes, in the order of the log
  std::list<Waiter> waiters_;
  base::Term term_;                  // of the leader that the following members refer to; {}: there is none
  base::Micros until_ = 0;           // the end of the lease
  std::optional<Request> request_;   // at most one, so a follower that falls behind stops renewing
  bool refused_ = false;             // or not answered in time; until the next grant
  std::optional<Transaction> late_;  // a waiter has given up on it
  base::Micros wanted_until_ = 0;
  bool renewing_ = false;  // the timer is set
  std::uint64_t requests_ = 0;
};

}  // namespace node
