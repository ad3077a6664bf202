// GET /changes (docs/guides/cdc.md): makes a client a consumer of a feed. On the loop of the server.
#pragma once

#include "node/node.h"
#include "server/changes/feeds.h"
#include "server/http/routes.h"

namespace http {

// `node` and `feeds` must outlive the routes.
void add_changes_route(Routes& routes, node::Node& node, changes::Feeds& feeds);

}  // namespace http
