// What the node tells about itself over HTTP: health for load balancers, status, members, leadership, metrics (docs/HTTP.md). The forms of
// /readyz, /nodes and /leader are those of rqlite, so that its clients find the leader. On the loop of the server.
#pragma once

#include <functional>
#include <string>

#include "http/backup_health.h"
#include "http/routes.h"
#include "http/server.h"
#include "http/vitals.h"
#include "node/node.h"

namespace http {

// Must outlive the server.
struct NodeView {
  node::Node& node;
  const Server& server;
  std::function<std::string()> status;  // what hql_status('brief') says; any thread
  const Vitals& vitals;
  std::function<BackupHealth()> backups;  // any thread
};

void add_node_routes(Routes& routes, const NodeView& view);

}  // namespace http
