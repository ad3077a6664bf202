// The watchdog is the parent of a process that runs under a lock. It ends that process and all its descendants before the lease does, also
// when the launcher is stopped or killed. It is a subreaper, so no descendant escapes by a new session or a double fork.
//
//   launcher --- timer (LeaseTimer) ---> watchdog     each confirmation of the lock sets it later
//            --- signals to pass on --->              the end of this socket means that the launcher has died
//            <-- how the process ended -              nothing, if the watchdog has ended it
//
// Main thread, unless a method says otherwise.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "cli/run/child.h"
#include "cli/run/descriptor.h"

namespace cli {

// The clock of leases. It goes on while the machine is suspended. Any thread.
base::Micros lease_clock();

// Before its lease ends, a process gets SIGTERM, and then SIGKILL.
struct Margins {
  base::Micros term = 0;
  base::Micros kill = 0;
};

class LeaseTimer {
 public:
  explicit LeaseTimer(Margins margins);
  // `end`: by lease_clock(). Any thread.
  void set(base::Micros end) const;
  [[nodiscard]] const Margins& margins() const { return margins_; }
  [[nodiscard]] int fd() const { return timer_.get(); }

 private:
  const Margins margins_;
  const Descriptor timer_;
};

class Watchdog {
 public:
  // Returns the id of the watchdog. Errors: those of start_child(), for the watchdog itself; kIo.
  base::Result<pid_t> start(const LeaseTimer& timer, const std::vector<std::string>& words,
                            const std::vector<std::string>& environment, std::optional<base::FileOwner> user);
  // As kill(): a negative number goes to the process group.
  void pass_signal(int number) const;
  // After the watchdog has ended. Nothing: the lease has run out, or the watchdog was killed.
  [[nodiscard]] std::optional<Ending> ending() const;

 private:
  Descriptor socket_;
};

}  // namespace cli
