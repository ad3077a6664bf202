// Shutdown: the last seconds of a node, in order: what runs ends as it would have, nothing new is taken, leadership goes to another node, the
// databases are synced, the log is sealed. Each step has a limit. Loop lane.
#pragma once

#include <functional>

#include "node/apply/databases.h"
#include "node/forward/statements.h"
#include "node/hub.h"
#include "node/lock_keeper.h"
#include "node/storage/upkeep.h"
#include "node/write/lease_exchange.h"
#include "wal/log.h"

namespace node {

class Shutdown {
 public:
  Shutdown(Site& site, Hub& hub, Driver& driver, Databases& databases, Statements& statements, LeaseExchange& leases,
           LockKeeper& locks, Upkeep& upkeep, wal::Log& log)
      : site_(site),
        hub_(hub),
        driver_(driver),
        databases_(databases),
        statements_(statements),
        leases_(leases),
        locks_(locks),
        upkeep_(upkeep),
        log_(log) {}

  void begin(std::function<void()> done);
  // The node has come to its end by itself: what is left of a shutdown that was begun.
  void finish();

 private:
  void drain();
  void serve_no_more();
  void sync();

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Databases& databases_;
  Statements& statements_;
  LeaseExchange& leases_;
  LockKeeper& locks_;
  Upkeep& upkeep_;
  wal::Log& log_;
  std::function<void()> done_;  // set while a shutdown runs
  int ending_ = 0;              // what drain() waits for
};

}  // namespace node
