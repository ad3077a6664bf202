// How long an empty node that lists only itself waits before it forms a cluster (ARCHITECTURE 6.2). It may replace the first node of a cluster
// that has grown. It knows no member, so it must give them time to call. Pure.
#pragma once

#include <string>

#include "base/ids.h"
#include "node/config/config.h"

namespace node {

// 0: no cluster can list this node, or its configuration names others.
inline base::Micros first_start_wait(const Config& config) {
  // A member calls a second after a connection has ended, then at least twice a second (net/peer/transport_impl.h).
  constexpr base::Micros kOnLoopback = 1500 * base::kMillisecond;
  // A machine that was off has refused no call. TCP repeats a call, and a member pings a dead connection, only every two seconds.
  constexpr base::Micros kOnNetwork = 4 * base::kSecond;
  const NodeAddress* const own = config.self();
  if (!config.embedded() || own == nullptr || own->raft_addr.ends_with(":0")) return 0;
  const std::string& address = own->raft_addr;
  const bool loopback =
      address.starts_with("127.") || address.starts_with("localhost:") || address.starts_with("[::1]");
  return loopback ? kOnLoopback : kOnNetwork;
}

}  // namespace node
