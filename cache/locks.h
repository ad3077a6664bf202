// Locks: who holds which lock with which token, who waits for it,
// and the sessions of the nodes whose connections hold locks.
// The loop lane changes them; holder() and list() from any thread.
//
// The token of a lock is the number of the command that granted it. Every grant has a greater number, so somebody who
// still uses an old token can be refused (fencing). A lock that passes to the next in its queue also gets a new number.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "cache/caches.h"
#include "cache/command.h"

namespace cache {

struct LockInfo {
  std::string key;
  std::uint64_t token = 0;
  Owner owner;
  Micros expires = 0;  // replicated time; 0: when its session ends
  // The numbers of the commands that asked for it: of the holder, if it had to wait, and of those who wait, first in line first.
  std::uint64_t ticket = 0;
  std::vector<std::uint64_t> queue;
};

// Somebody who waited in a queue has got the lock.
struct Granted {
  Owner owner;
  std::string key;
  std::uint64_t ticket = 0;
  std::uint64_t token = 0;
};

// When sessions expire by renewals that the log does not have yet.
using Renewed = std::map<Session, Micros>;

class Locks {
 public:
  struct Life {
    Micros timeout = 0;
    Micros expires = 0;
  };
  static constexpr std::size_t kLocksMax = 100'000;
  static constexpr std::size_t kQueueMax = 10'000;  // of one lock
  // `numbers` counts the commands of the log. A lock that passes on takes the next number.
  explicit Locks(std::uint64_t& numbers) : numbers_(numbers) {}

  // Any thread.
  [[nodiscard]] std::optional<LockInfo> holder(const std::string& key) const;
  [[nodiscard]] bool holds(const std::string& key, std::uint64_t token) const;
  [[nodiscard]] std::vector<LockInfo> list() const;
  // Whether a connection of that run of a node holds a lock or stands in line for one.
  [[nodiscard]] bool uses(const Session& session) const;

  // Loop lane. The results are described at the commands. RenewLock:
  // kLockLost. Lock: kMisuse when the connection already holds it.
  base::Result<Value> apply(const Position& at, const Lock& lock);
  base::Result<Value> apply(const Position& at, const Unlock& unlock);
  base::Result<Value> apply(const Position& at, const RenewLock& renew);
  base::Result<Value> apply(const Position& at, const LeaveQueue& leave);
  base::Result<Value> apply(const Position& at, const CloseConnection& close);
  base::Result<Value> apply(const Position& at, const KeepSession& keep);
  base::Result<Value> apply(const Position& at, const EndSession& end);

  // Whether the session was begun and has not ended.
  [[nodiscard]] bool alive(const Session& session) const { return sessions_.count(session) != 0; }
  [[nodiscard]] const std::map<Session, Life>& sessions() const { return sessions_; }
  void advance(Micros time);
  [[nodiscard]] std::optional<Micros> next_due(const Renewed& renewed = {}) const;
  // When the next time to live of a lock ends. Sessions do not count.
  [[nodiscard]] std::optional<Micros> next_ttl_end() const {
    return due_.empty() ? std::nullopt : std::optional(due_.begin()->first);
  }
  // There is a new leader. While there was none, nobody could
  // renew; so everything lasts at least `grace` longer from now on.
  void extend(Micros time, Micros grace);
  // The locks that queues have granted since the last call.
  std::vector<Granted> take_granted() { return std::exchange(granted_, {}); }

  void save(base::Writer& out) const;
  void load(base::Reader& in);

 private:
  struct Waiter {
    std::uint64_t ticket = 0;
    Owner owner;
    Micros ttl = 0;
  };
  struct Held {
    std::uint64_t token = 0;
    std::uint64_t ticket = 0;  // of the waiter that got the lock; 0: it was granted at once
    Owner owner;
    Micros ttl = 0;
    Micros expires = 0;
    std::deque<Waiter> queue;
  };
  using Map = std::map<std::string, Held>;

  static LockInfo info_of(const std::string& key, const Held& held);

  void keep(const Session& session, Micros time, Micros timeout);
  void hold(Map::iterator it, std::uint64_t token, const Waiter& who, Micros time);
  void release(Map::iterator it, Micros time);
  template <class Belongs>
  void release_all(Micros time, Belongs belongs);
  [[nodiscard]] Map::iterator held_with(const std::string& key, std::uint64_t token);

  std::uint64_t& numbers_;
  std::map<Session, Life> sessions_;
  std::set<std::pair<Micros, std::string>> due_;  // locks that have a time to live of their own
  std::vector<Granted> granted_;
  mutable base::Mutex mutex_;  // the loop lane takes it to change locks_, other threads to read it
  Map locks_;
};

}  // namespace cache
