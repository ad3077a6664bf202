// When `hiqlite serve` begins anew, to get rid of statements that nobody can interrupt (ARCHITECTURE 5.4). A client can send such statements to all
// nodes at once. So the nodes take turns by the clock, and each one waits while the cluster cannot do without it.
#pragma once

#include "base/ids.h"
#include "base/text/json.h"

namespace cli {

// To be asked each second. `status`: of hql_status(). `patience`: how long a runaway that only reads may go on past its limit.
[[nodiscard]] bool restart_is_due(const base::Json& status, base::Micros patience, base::Micros wall_clock);

}  // namespace cli
