// The node's numbers in the text format of Prometheus (version 0.0.4). docs/reference/metrics.md lists them. On the loop of the server.
#pragma once

#include <string>

#include "node/node.h"
#include "server/api/admin/warnings.h"
#include "server/http/server.h"

namespace http {

std::string metrics_text(node::Node& node, const Server& server, const Warnings& warnings);

}  // namespace http
