// ApiServer: the HTTP server of an owned node (server/http/server.h): where it listens, and what it offers. A node starts also when its address
// cannot be had: its databases matter more. Then the log, hql_events and hql_status() say why, and it tries again every second.
// Called by server/owned_node.cc, on the thread that starts and stops the node.
#pragma once

#include <memory>
#include <string>

#include "base/ids.h"
#include "base/lane.h"
#include "base/mutex.h"
#include "net/tls/tls_context.h"
#include "node/node.h"
#include "server/api/admin/vitals.h"
#include "server/api/events/listeners.h"
#include "server/api/files/file_api.h"
#include "server/api/hrana/api.h"
#include "server/api/rqlite/sql_api.h"
#include "server/changes/feeds.h"
#include "server/changes/webhook.h"
#include "server/http/server.h"
#include "server/service/service.h"

namespace server {

class ApiServer {
 public:
  // Binds `listen_addr_api`, else the node's own API address in `nodes`. Without `secret_api` it takes the same port on 127.0.0.1 instead.
  // `tls`: null for plain HTTP.
  ApiServer(node::Node& node, std::shared_ptr<net::TlsContext> tls, http::Login::SecretsSource secrets);
  [[nodiscard]] ApiAddress address() const;  // any thread
  [[nodiscard]] const changes::Feeds& feeds() const { return *feeds_; }
  // Accepts clients, and tells what has changed. What `service` refers to must outlive stop().
  // `maintenance`: a lane that may wait for the disk; it must have stopped before this object goes.
  // `on_late_bind` runs when a later attempt gets the address. It and `on_failure` run on the lane of these attempts, until finish() returns.
  void start(const Service& service, base::Lane& maintenance, base::Task on_late_bind,
             base::ThreadLane::FailureHandler on_failure);
  // After start() and before finish(), one thread at a time: restarts the webhook if the settings of the cluster have changed it.
  void renew_webhook();
  // See server/http/server.h.
  void finish();
  // `reads`: the deadline for statements of streams. False: as for sql::SqlThreads::stop().
  bool stop(base::Micros deadline, base::Micros reads);

 private:
  // One attempt. It sets server_ if it succeeds, and reports what has changed.
  void listen();
  // Returns the limitation that applies to the new server_, or "".
  base::Result<std::string> bind_server();
  void listen_later(const base::Task& on_bound);
  void serve_routes(const Service& service, base::Lane& maintenance);
  std::vector<http::Route> route_table(const Service& service);  // api_server_routes.cc

  node::Node& node_;
  const std::shared_ptr<net::TlsContext> tls_;  // shared with whoever changes the certificate
  const http::Login::SecretsSource secrets_;
  mutable base::Mutex mutex_;
  ApiAddress address_ GUARDED_BY(mutex_);
  std::unique_ptr<http::SqlApi> rqlite_;
  std::unique_ptr<http::hrana::Api> hrana_;
  std::unique_ptr<http::FileApi> files_;  // the router's threads use those three, so stop them before this object goes
  std::unique_ptr<http::Listeners> listeners_;
  std::unique_ptr<http::Vitals> vitals_;  // uses the server
  std::unique_ptr<changes::Feeds> feeds_;
  std::unique_ptr<changes::Webhook> webhook_;
  std::unique_ptr<http::Server> server_;  // null: nobody listens
  // Null unless the first attempt failed. This lane then creates server_ and the parts behind its routes, so finish() joins it first.
  std::unique_ptr<base::ThreadLane> retries_;
};

}  // namespace server
