// StuckWriters: local transactions that keep others from writing (ARCHITECTURE 5.2, R4). Loop lane.
//
// A write transaction that passes idle_transaction_timeout_ms or transaction_timeout_ms while somebody waits is doomed: it can no longer
// commit, and loses the write lock. But an attached library that writes the -wal itself keeps WRITER until its application ends the
// transaction, which may be never. Then a leader transfers leadership, so that the database can be written elsewhere, and a follower gives the
// lease back. The same holds for a statement of the executor that nobody can interrupt (Execution::Blocked).
#pragma once

#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/forward/statements.h"
#include "node/site.h"

namespace node {

class StuckWriters {
 public:
  StuckWriters(Site& site, Driver& driver, Databases& databases, const Statements& statements)
      : site_(site), driver_(driver), databases_(databases), statements_(statements) {}
  void tick();

 private:
  enum class Limit : std::uint8_t { kAge, kIdleTime };

  void doom_if_overdue(base::DatabaseId db, const std::string& name, pages::DatabaseImage& image, Limit limit);
  void hand_over();

  Site& site_;
  Driver& driver_;
  Databases& databases_;
  const Statements& statements_;
  // Of the last time that leadership was handed over for this reason.
  base::Member to_;
  base::Micros pause_ = 0;
  base::Micros next_ = 0;  // not before
};

}  // namespace node
