// GET /activity, DELETE /activity/<id> and GET /slow_log, and what each user may see and cancel (docs/operations/activity.md).
#pragma once

#include "server/activity/cluster_activity.h"
#include "server/http/request.h"

namespace server {

// `activity` outlives the server.
void answer_listing(ClusterActivity& activity, void (ClusterActivity::*list)(ClusterActivity::Listed),
                    const http::Request& request, const http::SharedAnswer& answer);
void answer_cancel(ClusterActivity& activity, const http::Request& request, const http::SharedAnswer& answer);

}  // namespace server
