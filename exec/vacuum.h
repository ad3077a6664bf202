// VACUUM cannot run in the executor's transaction. So the HTTP API and `hiqlite exec` run it on a connection of their own, through the shim.
// Any thread.
#pragma once

#include <string_view>

#include "exec/request.h"

namespace exec {

// Whether the request is VACUUM or VACUUM main, and nothing else.
bool is_vacuum(const Request& request);
// Whether the first statement of `sql` is any VACUUM.
bool begins_with_vacuum(std::string_view sql);
// Submit this before the VACUUM. It changes nothing, and fails as a write does when the leader or the database is missing.
Request vacuum_probe();

}  // namespace exec
