// GET /changes (docs/guides/cdc.md): makes a client a consumer of a feed. On the loop of the server.
#pragma once

#include "node/node.h"
#include "server/changes/feeds.h"
#include "server/http/request.h"

namespace http {

// `node` and `feeds` must outlive the routes.
void answer_changes(node::Node& node, changes::Feeds& feeds, const Request& request, const SharedAnswer& answer);

}  // namespace http
