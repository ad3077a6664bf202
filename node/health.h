// Health: whether a node that has a leader also works: how old its data is, and whether writes can succeed here. Loop lane.
//
// The age is measured as a client would: once a second the node asks the leader what is committed (ReadIndex), and waits until it has applied that.
#pragma once

#include <optional>
#include <string>

#include "node/apply/databases.h"
#include "node/apply/reads.h"
#include "node/driver.h"
#include "node/forward/statements.h"
#include "node/site.h"

namespace node {

class Health {
 public:
  Health(Site& site, Driver& driver, Databases& databases, Reads& reads, const Statements& statements)
      : site_(site), driver_(driver), databases_(databases), reads_(reads), statements_(statements) {}

  void tick();
  // More may be applied, or there may be a leader to ask.
  void settle();

  // It has not applied what was committed when it started or joined, or its data is older than the limit.
  [[nodiscard]] bool lags() const;
  [[nodiscard]] std::string why_lags() const;
  // How long the last measurement took, or the present one has taken. Nothing before the first has ended.
  [[nodiscard]] std::optional<base::Micros> lag() const;
  // Why writes fail here, to one database or to all.
  [[nodiscard]] std::optional<base::Error> fault() const;

 private:
  struct Measurement {
    base::Micros began = 0;
    base::Term term;
    std::optional<base::Index> committed;  // the leader's answer
  };
  [[nodiscard]] base::Micros limit() const;
  void measure();
  void answered(base::Index committed);
  void watch_commits();
  void watch_databases();

  Site& site_;
  Driver& driver_;
  Databases& databases_;
  Reads& reads_;
  const Statements& statements_;
  std::optional<Measurement> measuring_;
  base::Micros measure_at_ = 0;
  std::optional<base::Micros> fresh_at_;  // everything that was committed before this time is applied
  base::Micros took_ = 0;
  base::Index commit_;             // at the last tick
  base::Micros committed_at_ = 0;  // the last tick at which it had grown, or no entry waited
  bool commits_stall_ = false;
  std::optional<base::Index> contradicted_at_;  // the commit index when the leader first contradicted this log
  std::string stuck_database_;                  // a transaction that cannot commit has its write lock
  std::string lost_file_;                       // what has happened to it
};

}  // namespace node
