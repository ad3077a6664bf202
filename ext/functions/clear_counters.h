// hql_counter_clear(): lists the counters, and removes each by the command of hql_counter_del(). So the log gets no entry that a node of an
// earlier release does not know. Thread of the connection.
#pragma once

#include <string>

#include "base/result.h"
#include "base/value.h"
#include "ext/functions/caller.h"

namespace ext {

// Removes the counters whose names match `glob`, except those of restores and of `hiqlite run`. Returns their number, or NULL when the
// removals have joined the transaction. kUnknownOutcome: some may be removed. Other errors change nothing.
base::Result<base::Value> clear_counters(Caller& caller, const std::string& glob);

}  // namespace ext
