// What the node tells about itself over HTTP: health for load balancers, status, members, leadership, metrics (docs/reference/http.md). The forms of
// /readyz, /nodes and /leader are those of rqlite, so that its clients find the leader. On the loop of the server.
#pragma once

#include <functional>
#include <string>

#include "node/node.h"
#include "server/api/admin/backup_health.h"
#include "server/api/admin/vitals.h"
#include "server/api/admin/warnings.h"
#include "server/http/routes.h"
#include "server/http/server.h"

namespace http {

// Must outlive the server.
struct NodeView {
  node::Node& node;
  const Server& server;
  std::function<std::string()> status;  // what hql_status('brief') says; any thread
  const Vitals& vitals;
  const Warnings& warnings;
  std::function<BackupHealth()> backups;  // any thread
};

void add_node_routes(Routes& routes, const NodeView& view);

}  // namespace http
