// SharedWork: clients of caches, counters, locks and messages on every node of a simulated cluster, and what has to be true of their answers
// (docs/internals/test-suites.md, "The simulator"). It also sets clocks wrong. World lane.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/shared/shared_client.h"
#include "tests/sim/shared/shared_record.h"
#include "tests/sim/shared/shared_watch.h"

namespace sim {

// Puts an entry and takes a lock, both with this TTL, in a healthy cluster in which nobody else writes. `meanwhile` changes the leader.
// Neither may end early. Each new leader may delay them by a second and its election (R17). "" or what is wrong.
std::string check_ttl(Cluster& cluster, base::Micros ttl, const std::function<void()>& meanwhile);

class SharedWork {
 public:
  explicit SharedWork(Cluster& cluster);
  void start();
  // No client begins anything new, but for those who listen.
  void stop();
  [[nodiscard]] bool idle() const;
  // After stop(), on a healed cluster, which it runs for some time. "" or what is wrong.
  std::string check();
  [[nodiscard]] const SharedCounts& counts() const { return record_.counts; }

 private:
  void set_clocks_wrong();
  // Many processes live for a moment only while there are faults. Here they live longer, and so does what belongs to them.
  std::string work_in_peace();
  // What lasts as long as its connection lasts.
  std::string check_kept_locks();
  // Nothing lives on: whatever has a time to live ends, also when nobody writes.
  std::string check_ends();
  std::string check_ttl_across_transfer();
  // The last values, as every node sees them behind a barrier.
  std::string read_everything();
  std::string check_listeners();
  // A transaction of a process that died: the database says what became of it.
  void settle_transactions();
  std::string check_histories();

  Cluster& cluster_;
  SharedRecord record_;
  SharedWatch watch_;
  std::vector<std::unique_ptr<ValueClient>> values_;
  std::vector<std::unique_ptr<LockClient>> locks_;
  std::vector<std::unique_ptr<ListenClient>> listeners_;
  base::Random random_;
  bool working_ = true;
};

}  // namespace sim
