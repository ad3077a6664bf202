// Acknowledgements: holds back the answer to a write of this node until no other node can read without it (ARCHITECTURE 8, R24).
//
// That is so when the leader says it (the *visible index*), or LeaseTime::wait() after the commit: a read lease that was requested
// before the commit has ended by then, and a later one contains the write. The timer alone would be correct. The leader's word
// only shortens the wait.
//
// Every answer that reports a write as done passes through when_visible(). Loop lane; is_visible() from any thread.
#pragma once

#include <atomic>
#include <map>
#include <vector>

#include "node/apply/databases.h"
#include "node/cluster/peers.h"
#include "node/driver.h"
#include "node/read/lease_time.h"
#include "node/site.h"

namespace node {

class Acknowledgements {
 public:
  Acknowledgements(Site& site, Driver& driver, Peers& peers, const Databases& databases, LeaseTime& time)
      : site_(site), driver_(driver), peers_(peers), databases_(databases), time_(time) {}

  // A write begins on this node. Asks the leader to tell the visible index, so that it comes with the news of the commit.
  void watch();
  // `index` is committed, and decided on this node.
  [[nodiscard]] bool is_visible(base::Index index) const { return !waits_.load() || index.value <= visible_.load(); }
  // Runs `answer` when is_visible(index), inside the call if that is so already. It also runs after the node has ended.
  void when_visible(base::Index index, base::Task answer);
  // Runs `then` when no answer waits.
  void when_idle(base::Task then);

  // The leader of the present term has told this visible index.
  void raise(base::Index visible);
  // Call it when the term or the format may have changed, and before an entry is decided.
  void follow_cluster();

 private:
  Site& site_;
  Driver& driver_;
  Peers& peers_;
  const Databases& databases_;
  LeaseTime& time_;
  std::atomic<bool> waits_{true};  // false: the format of the cluster has no read leases
  std::atomic<std::uint64_t> visible_{0};
  base::Term term_;
  base::Micros watch_again_at_ = 0;
  std::multimap<base::Index, base::Task> answers_;
  std::vector<base::Task> after_answers_;
};

}  // namespace node
