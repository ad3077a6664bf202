// What the node tells about itself over HTTP: health for load balancers, status, members, leadership, metrics (docs/reference/http.md). The forms of
// /readyz, /nodes and /leader are those of rqlite, so that its clients find the leader. On the loop of the server.
#pragma once

#include <functional>
#include <string>

#include "node/node.h"
#include "server/api/admin/backup_health.h"
#include "server/api/admin/vitals.h"
#include "server/api/admin/warnings.h"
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
  base::Micros since = node.now();        // it serves clients
};

void answer_ping(const Request& request, const SharedAnswer& answer);
void answer_health(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_ready(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_readyz(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_nodes(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_leader(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_remove(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_snapshot(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_reap(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_transfer(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_metrics(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_status(const NodeView& view, const Request& request, const SharedAnswer& answer);
void answer_databases(const NodeView& view, const Request& request, const SharedAnswer& answer);

}  // namespace http
