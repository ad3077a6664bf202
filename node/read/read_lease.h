// ReadLease: this node's read lease (ARCHITECTURE 8). While the lease lasts, the databases of this node have every acknowledged write.
//
// A lease is a ReadIndex barrier that the leader remembers. It counts from the moment when its index is published here, until
// the granted time after the *request*. The holder reports each publication, and writes wait for that (node/read/lease_holders.h).
//
// A node asks only while it has readers, and with one request at a time. A learner asks only for a time above the default.
// A node whose barrier was too slow gives writers nothing but delay. So it measures with plain barriers until one is fast enough,
// and it pauses if that happens again and again.
//
// Loop lane; left() from any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/cluster/peers.h"
#include "node/hub.h"
#include "node/read/lease_holders.h"
#include "node/read/slow_reads.h"

namespace node {

class ReadLease {
 public:
  enum class User : std::uint8_t {
    kReader,       // of the level `current`
    kTransaction,  // an explicit transaction of the level `local`
  };

  ReadLease(Site& site, Hub& hub, Driver& driver, Peers& peers, const Databases& databases, Reads& reads,
            LeaseHolders& holders, const LeaseTime& time);

  // How long the lease still lasts; 0 or less: this node has none.
  [[nodiscard]] base::Micros left() const { return until_.load() - site_.parts.env->uptime(); }
  // The lease is renewed while it is used. Any thread.
  void note_use(User user);
  // A user has found no lease. Asks for one, if this node may.
  void want(User user);
  [[nodiscard]] bool is_voter() const { return is_voter_; }
  // For the status: held, idle, slow or unavailable.
  [[nodiscard]] const char* state() const;
  [[nodiscard]] ReadStatus status() const;
  // A reader without a lease has got the barrier that it asked for at `asked` (Site::now()).
  void note_barrier(base::Micros asked);

  void on_grant(const ReadLeaseMessage& grant);
  // The role, the leader, the members or the connections have changed.
  void role_changed();
  // More is published.
  void update();

 private:
  struct Request {
    std::uint64_t number = 0;
    base::Term term;
    base::Micros at = 0;  // uptime
    bool for_lease = false;
    std::optional<base::Index> barrier;
    base::Micros time = 0;  // of the lease
  };
  [[nodiscard]] bool may_hold() const;
  [[nodiscard]] bool is_wanted();
  void renew();
  void ask();
  void answered(std::uint64_t number, base::Index barrier, base::Micros time);
  void finish();
  void note_speed(const Request& request, bool in_time);
  void report_for(base::Micros lease_time);
  void report(base::Index published);
  [[nodiscard]] base::Index reported_index() const;

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Peers& peers_;
  const Databases& databases_;
  Reads& reads_;
  LeaseHolders& holders_;
  const LeaseTime& time_;
  std::atomic<base::Micros> until_{0};       // uptime
  std::array<std::atomic<bool>, 2> used_{};  // by User, since the last renewal
  std::array<base::Micros, 2> wanted_until_{};
  bool is_voter_ = false;
  bool is_learner_ = false;
  bool renews_ = false;  // the timer runs
  std::optional<Request> request_;
  std::uint64_t requests_;
  base::Index reported_;
  base::Micros reports_until_ = 0;
  base::Index last_barrier_;
  bool is_slow_ = false;    // the last barrier was
  bool had_lease_ = false;  // the last barrier gave a lease
  int lapses_ = 0;          // leases in a row that ended while a write waited for this node
  base::Micros pause_until_ = 0;
  base::Micros measured_for_ = kReadLeaseTime;  // the lease time to which the four fields above refer
  SlowReads slow_reads_;
};

}  // namespace node
