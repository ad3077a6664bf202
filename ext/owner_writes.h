// The calls of an attached process to its owner, with the writes that cannot simply be sent again when the owner ends (R16). For
// those it asks the next owner what became of them:
//
//   a command        takes a ticket first, and asks for the answer to that ticket
//   a drop           looks whether the database is still there
//   a fenced request is sent again; if its lock went with the owner, the answer that the first attempt kept decides
//
// SQL threads.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "client/rpc/call.h"
#include "server/new_owner.h"

namespace ext {

// As server::ask_owner(). kUnknownOutcome: no owner could tell in time.
base::Result<base::Bytes> call_owner(const server::NodePlace& place, const rpc::Call& request,
                                     std::uint32_t timeout_ms);

}  // namespace ext
