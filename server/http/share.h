// How users share what a node has only so much of: threads, places in a queue, connections, memory. A user gets more only while it holds less than
// is still free. So one gets half at most, the next one half of the rest, and a few greedy ones together still leave something for the others.
#pragma once

#include <cstddef>

namespace http {

class Account;

// `held`: by this user. `used`: by all, this one too. `all`: what there is.
[[nodiscard]] constexpr bool has_share(std::size_t held, std::size_t used, std::size_t all) {
  return held + used >= all;
}

// The same for the places of a queue whose elements have a `user`. Who owns the node (null, Caller::sharer()) may have all.
template <class Queue>
[[nodiscard]] bool has_share_of_queue(const Queue& queue, const Account* user, std::size_t all) {
  std::size_t held = 0;
  if (user != nullptr)
    for (const auto& each : queue) held += each.user == user ? 1 : 0;
  return has_share(held, queue.size(), all);
}

}  // namespace http
