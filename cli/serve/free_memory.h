// FreeMemory: `hiqlite serve` gives memory that it has freed back to the system. By itself glibc keeps, for each thread, about the most that this
// thread has ever used: so a node would grow with each statement that is larger than those before. Only the host of a process may decide this.
#pragma once

#include <cstdint>

namespace cli {

class FreeMemory {
 public:
  FreeMemory();
  // Each second.
  void tick();

 private:
  int ticks_ = 0;               // since it last gave back
  std::uint64_t resident_ = 0;  // bytes of the process after that
};

}  // namespace cli
