// Who runs a statement, and the id by which hql_activity names it (ARCHITECTURE 14). Value types, any thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"

namespace vfs {

struct Client {
  base::NodeId node;      // which the client uses
  std::uint32_t pid = 0;  // 0: not known
  std::string program = {};
  std::string user = {};  // who has logged in over HTTP
  bool operator==(const Client&) const = default;
};

// Without a node. The name is the one that `ps` shows, or "".
Client process_of(std::uint32_t pid);
Client this_process(std::string user = "");

// Ids are scattered over 48 bits, so that an old or mistyped id names nothing.
inline constexpr std::uint64_t kActivityIdMask = (std::uint64_t{1} << 48) - 1;
constexpr std::uint64_t activity_id(std::uint64_t source, std::uint64_t number) {
  constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15;
  return ((source * kOdd + number) * kOdd) >> 16;
}
inline std::uint64_t activity_id(const base::Origin& request) {
  return activity_id(request.incarnation.value + request.boot, request.sequence);
}

}  // namespace vfs
