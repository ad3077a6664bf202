// WriterWork: applications that write to two databases by plain SQL, several at a time on every node. Some of them are processes of their own
// (server/service/attached_writers.h): these are killed in the middle of a transaction, or stand still. Some have little time.
// Later, on the healed cluster, it checks what write leases promise (ARCHITECTURE 5.2). Caller: sim_run.cc. World lane.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "base/random.h"
#include "tests/sim/cluster.h"

namespace sim {

class WriterWork {
 public:
  enum class Libraries : std::uint8_t { kCurrent, kAlsoOld };
  WriterWork(Cluster& cluster, base::Random random, Libraries libraries)
      : cluster_(cluster), random_(random), libraries_(libraries) {}
  void start();
  void stop() { working_ = false; }
  // After stop(), when all operations are answered, on a healed cluster, which it runs for some time. "" or what is wrong.
  std::string check();

 private:
  // An application that has some transactions to make, one after the other.
  struct Errand {
    base::NodeId node;
    const char* database = kDatabase;
    int left = 0;
    bool in_peace = true;  // nothing but BUSY can keep it from writing
  };
  void write_some();
  void write(base::NodeId id);
  Manner manner();
  bool is_old_library();  // asked for each attached process
  void run(const Errand& errand);
  void write_as_former_holder(base::NodeId id);
  // A transaction whose fence does not hold: the next turn must begin without it.
  void write_void(base::NodeId id, const char* database);
  // Since check_turns() began the leader has changed, or a connection was lost: leases have ended by that.
  [[nodiscard]] bool disturbed() const;
  // Whether all errands come to their end.
  bool all_done(base::Micros within);

  // Processes are killed in the middle of large transactions. A chain of parts that nobody ends would keep the log from ever being shortened (R15).
  std::string check_chains();
  // Everybody writes at the same time, and nobody has worked for nothing.
  std::string check_turns();
  // What one follower has acknowledged is there for a transaction that begins next: on the leader, and on a holder of a read lease.
  std::string check_current();
  std::string check_current_on(base::NodeId reader, base::NodeId writer);
  // A process stands still in its transaction: the other nodes write all the same.
  std::string check_stopped_writer();

  Cluster& cluster_;
  base::Random random_;
  const Libraries libraries_;
  bool working_ = true;
  std::size_t errands_ = 0;  // that are not done
  std::map<base::NodeId, std::uint64_t> seen_events_;
  std::string wrong_;
  unsigned bursts_ = 0;
};

}  // namespace sim
