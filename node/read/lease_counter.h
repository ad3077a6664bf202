// The counter that holds the agreed time of read leases (node/read/lease_time.h). Any thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "cache/state.h"
#include "node/read/lease_message.h"

namespace node {

// In milliseconds. A cluster with the default time has no such counter.
inline constexpr char kLeaseTimeCounter[] = "hiqlite:read-lease-ms";

inline base::Micros lease_time_of(std::int64_t ms) {
  using base::kMillisecond;
  return std::clamp<std::int64_t>(ms, kReadLeaseTime / kMillisecond, kReadLeaseTimeMax / kMillisecond) * kMillisecond;
}

inline base::Micros agreed_lease_time(cache::State& shared) {
  return lease_time_of(shared.counters().get(kLeaseTimeCounter).value_or(0));
}

}  // namespace node
