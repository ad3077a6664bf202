// Which operations of client/rpc/operations.h are audited, and with which details. Any thread.
#pragma once

#include <functional>

#include "base/bytes.h"
#include "client/rpc/call.h"
#include "server/audit/log.h"

namespace audit {

using Answered = std::function<void(base::Result<base::Bytes>)>;

// Returns `done`, or a function that records the outcome of `call` first. `actor` is asked inside this call, and only then.
Answered audited(const SharedLog& log, const std::function<Actor()>& actor, const rpc::Call& call, Answered done);

}  // namespace audit
