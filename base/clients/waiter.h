// Waiter: the client that waits for some work, whichever way it came. Any thread.
#pragma once

#include "base/result.h"

namespace base {

class Waiter {
 public:
  virtual ~Waiter() = default;
  // The working thread does not come back, so another thread gives the client this error. Then the client counts as gone.
  virtual void give_up(const Error& /*why*/) const {}
  [[nodiscard]] virtual bool gone() const = 0;
};

}  // namespace base
