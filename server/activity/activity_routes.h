// GET /activity, DELETE /activity/<id> and GET /slow_log, and what each user may see and cancel (docs/operations/activity.md).
#pragma once

#include "server/activity/cluster_activity.h"
#include "server/http/routes.h"

namespace server {

// `activity` outlives the server.
void add_activity_routes(http::Routes& routes, ClusterActivity& activity);

}  // namespace server
