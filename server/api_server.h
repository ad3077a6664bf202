// ApiServer: the HTTP server of an owned node (server/http/server.h): where it listens, and what it offers. A node starts also when its address
// cannot be had: its databases matter more. Then the log, hql_events and hql_status() say why.
// Called by server/owned_node.cc, on the thread that starts and stops the node.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/ids.h"
#include "net/tls/tls_context.h"
#include "node/config/config.h"
#include "node/node.h"
#include "server/api/admin/vitals.h"
#include "server/api/events/listeners.h"
#include "server/api/files/file_api.h"
#include "server/api/hrana/api.h"
#include "server/api/rqlite/sql_api.h"
#include "server/api/sql/sql_watch.h"
#include "server/changes/feeds.h"
#include "server/changes/webhook.h"
#include "server/http/server.h"
#include "server/service/service.h"

namespace server {

class ApiServer {
 public:
  // Binds `listen_addr_api`, else the node's own API address in `nodes`. Without `secret_api` it takes the same port on 127.0.0.1 instead.
  // `tls`: null for plain HTTP.
  ApiServer(node::Node& node, const node::Config& config, std::shared_ptr<net::TlsContext> tls);
  [[nodiscard]] const ApiAddress& address() const { return address_; }
  [[nodiscard]] const http::SqlWatch& watch() const { return watch_; }
  [[nodiscard]] const changes::Feeds& feeds() const { return *feeds_; }
  // Accepts clients, and tells what has changed. What `service` refers to must outlive stop().
  // `maintenance`: a lane that may wait for the disk; it must have stopped before this object goes.
  void start(const Service& service, base::Lane& maintenance);
  // See server/http/server.h.
  void finish();
  // `reads`: the deadline for statements that run. False: as for http::SqlReaders::stop().
  bool stop(base::Micros deadline, base::Micros reads);

 private:
  void listen(node::Node& node, const node::Config& config, std::string wanted, std::shared_ptr<net::TlsContext> tls);

  ApiAddress address_;
  http::SqlWatch watch_;
  std::unique_ptr<http::SqlApi> rqlite_;
  std::unique_ptr<http::hrana::Api> hrana_;
  std::unique_ptr<http::FileApi> files_;
  std::unique_ptr<http::SqlReaders> readers_;  // its threads use those three
  std::unique_ptr<http::Listeners> listeners_;
  std::unique_ptr<http::Vitals> vitals_;  // uses the server
  std::unique_ptr<changes::Feeds> feeds_;
  std::unique_ptr<changes::Webhook> webhook_;
  std::unique_ptr<http::Server> server_;  // null: nobody listens
};

}  // namespace server
