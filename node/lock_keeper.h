// LockKeeper: the locks that connections of this node want or hold. It waits for their turn, and renews the node's session while there are any: one
// renewal for all of them. Loop lane.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/forward/statements.h"
#include "node/node.h"
#include "node/session/renewals.h"

namespace node {

class LockKeeper {
 public:
  using Done = std::function<void(base::Result<std::optional<std::uint64_t>>)>;
  LockKeeper(Site& site, Databases& databases, Reads& reads, Statements& statements, Renewals& renewals)
      : site_(site), databases_(databases), reads_(reads), statements_(statements), renewals_(renewals) {}

  // As Node::lock().
  void lock(LockWish wish, Done done);
  // What the connection waits for ends now, without a lock.
  void stop_waiting(std::uint64_t connection);
  // The connection has gone: frees its locks, and asks again until that has happened. Writes nothing when it never wanted one.
  void close(std::uint64_t connection);
  // Places in queues that became locks, in the order of the log. After the answers of the same entry.
  void granted(const std::vector<cache::Granted>& granted);
  // The log begins anew: a place in a queue may have become the lock in what was skipped. Who waits asks anew.
  void jumped();
  void tick();
  // The node stops: its locks are free at once, not only when the session has timed out. `done` at once when there is nothing to free.
  void end_session(base::Task done);
  void abandon(const base::Error& why);

 private:
  struct Waiter {
    LockWish wish;
    Done done;                 // null: it has been answered; a lock that still comes is given back
    base::Micros timeout = 0;  // for the rows, from the grant on
  };
  using SharedWaiter = std::shared_ptr<Waiter>;  // by the collections below and by the command that is on its way
  [[nodiscard]] cache::Session session() const { return {site_.self.incarnation, site_.boot}; }
  void decided(const SharedWaiter& waiter, std::optional<std::uint64_t> token);
  void answer(Waiter& waiter, std::optional<std::uint64_t> token);
  void refused(const SharedWaiter& waiter, const base::Error& why);
  // Whether the connection may have had the lock without knowing.
  [[nodiscard]] bool in_doubt(const LockWish& wish) const;
  // The token of a lock that the connection has, and has never heard of.
  [[nodiscard]] std::optional<std::uint64_t> unheard(std::uint64_t connection, const std::string& key) const;
  [[nodiscard]] bool is_asking(std::uint64_t connection, const std::string& key) const;
  void free_unheard();
  void doubt(const LockWish& wish) { doubtful_[{wish.connection, wish.key}]; }
  void leave(std::uint64_t ticket);
  // `gone`: it had not become the lock.
  void give_up_place(std::uint64_t ticket, std::function<void(const SharedWaiter&)> gone);
  void unlock(const std::string& key, std::uint64_t token);
  void free_all(std::uint64_t connection);

  Site& site_;
  Databases& databases_;
  Reads& reads_;
  Statements& statements_;
  Renewals& renewals_;
  std::set<SharedWaiter> catching_up_;             // they have the lock, and wait for the rows of its earlier holders
  std::set<SharedWaiter> asking_;                  // their place in the log is not known yet
  std::map<std::uint64_t, SharedWaiter> waiting_;  // by ticket
  // By ticket, while its place is being given up: the answer to that says who has the lock.
  std::map<std::uint64_t, SharedWaiter> leaving_;
  std::set<std::uint64_t> connections_;  // that have wanted a lock
  // The log may grant a lock whose call has ended without one: its outcome was unknown, or nobody waits any more.
  struct Doubt {
    std::uint64_t heard = 0;       // the token that the connection knows, if it got the lock by another call
    std::uint64_t given_back = 0;  // the one that it does not know
  };
  std::map<std::pair<std::uint64_t, std::string>, Doubt> doubtful_;  // by connection and key
  base::Micros renewed_at_ = 0;                                      // the last renewal was sent; 0: no session
};

}  // namespace node
