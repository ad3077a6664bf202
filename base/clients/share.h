// How users share what a node has only so much of: threads, places in a queue, connections, memory. A user gets more only while it holds less than
// is still free. So one gets half at most, the next one half of the rest, and a few greedy ones together still leave something for the others.
#pragma once

#include <cstddef>

namespace base {

// `held`: by this user. `used`: by all, this one too. `all`: what there is.
[[nodiscard]] constexpr bool has_share(std::size_t held, std::size_t used, std::size_t all) {
  return held + used >= all;
}

}  // namespace base
