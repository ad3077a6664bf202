// Waits until databases of a node can be read up to an index, for hql_barrier(), hql_wait_index() and the read levels of an attached
// process. On the thread of the caller.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "client/rpc/status_reply.h"

namespace rpc {

// In place of an index: everything that was acknowledged before the call.
inline constexpr base::Index kAcknowledged{UINT64_MAX};
inline constexpr char kBetweenDatabases = '/';  // in the text of Op::kWaitReadable; no name has it

// `databases` empty: all of them. Returns the index, or the errors of `ask`. An older node passes over a database that has stopped.
base::Result<base::Index> wait_readable(const AskNode& ask, const std::vector<std::string>& databases,
                                        base::Index index, std::uint32_t timeout_ms);

}  // namespace rpc
