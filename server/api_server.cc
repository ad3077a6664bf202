// Where a node listens for HTTP clients, and with which answers; see server/api_server.h.
#include "server/api_server.h"

#include <sys/socket.h>

#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "net/address.h"
#include "server/activity/activity_routes.h"
#include "server/api/admin/node_routes.h"
#include "server/api/dashboard/dashboard.h"
#include "server/api/events/changes_route.h"
#include "server/api/parameters.h"
#include "server/http/auth/session_routes.h"
#include "server/http/copy_file.h"
#include "server/http/reply.h"
#include "server/service/answers.h"
#include "server/service/backup/backup_routes.h"
#include "server/service/backup/backups.h"
#include "server/service/remote_service.h"
#include "server/start/inputs.h"
#include "server/start/own_name.h"

namespace server {
namespace {

constexpr char kKey[] = "listen_addr_api";
constexpr base::Micros kListenEvery = base::kSecond;

void warn_of_api(node::Node& node, const std::string& what) {
  base::log_warn("http: " + what);
  node.note("api", what);
}

bool is_loopback(const net::Address& address) {
  if (address.host == "localhost") return true;
  const auto numeric = net::numeric_address(address);
  return numeric && net::is_loopback(reinterpret_cast<const sockaddr*>(&*numeric));
}

// What neither rqlite's API nor libSQL's takes.
void add_unknown_database_routes(http::Routes& routes) {
  for (const std::string method : {"GET", "POST"}) {
    const auto refuse = [method](const http::Request& request, const std::shared_ptr<http::Answer>& answer) {
      http::send_error(
          *answer, 404,
          method + " " + request.path +
              " is nothing here; for SQL there are /db/execute, /db/query and /db/request, or /db/<name>/query");
    };
    routes.add(method, "/db/*", refuse, http::Access::kAsks);
  }
}

}  // namespace

ApiServer::ApiServer(node::Node& node, std::shared_ptr<net::TlsContext> tls)
    : node_(node), tls_(std::move(tls)), watch_(node), feeds_(std::make_unique<changes::Feeds>(node)) {
  http::CopyFile::remove_abandoned(node.config().data_dir);  // also without HTTP: commands make such files too
  if (!api_listen_address(node.config()).empty()) listen();
}

ApiAddress ApiServer::address() const {
  const base::MutexLock lock(mutex_);
  return address_;
}

void ApiServer::listen() {
  const auto bound = bind_server();
  const std::string trouble =
      bound ? *bound
            : "no HTTP client can reach this node: " + bound.error().message + ". The node tries again every second";
  if (trouble.empty()) {
    node_.note("api", "clients are served on " + server_->url());
    const auto own = net::parse_address(server_->address(), kKey);
    if (!tls_ && own && !is_loopback(*own))
      warn_of_api(node_,
                  "clients of other machines send their password and their data unencrypted to " + server_->url() +
                      "; set tls_api_cert and tls_api_key, or tls_auto_certificates, or let a proxy in front do it");
  } else if (trouble != address().trouble) {
    warn_of_api(node_, trouble);
  }
  const base::MutexLock lock(mutex_);
  address_ = {server_ ? server_->address() : "", trouble};
}

void ApiServer::listen_later(const base::Task& on_bound) {
  retries_->post_at(base::posix_env().now() + kListenEvery, [this, on_bound] {
    listen();
    if (!server_) return listen_later(on_bound);
    base::log_warn("http: the address is available now; clients are served on " + server_->url());
    on_bound();
  });
}

base::Result<std::string> ApiServer::bind_server() {
  const node::Config& config = node_.config();
  std::string wanted = api_listen_address(config);
  HQL_ASSIGN(parsed, net::parse_address(wanted, kKey));
  std::string limitation;
  if (config.secret_api.empty() && config.api_users_file.empty() && !is_loopback(parsed)) {
    const std::string own = net::to_string({"127.0.0.1", parsed.port});
    limitation = "without `secret_api` only programs of this machine are served, on " + own + " instead of " + wanted +
                 "; set `secret_api` to 16 or more random characters, or `api_users_file`";
    wanted = own;
  }
  http::ServerOptions options{wanted, kKey, config.secret_api, {}, tls_};
  options.limits.body_max = config.http_body_max;
  options.users_file = config.api_users_file;
  options.session_secrets = config.secret_raft + config.secret_api;
  options.session_time = [this] { return node_.replicated_now(); };
  options.tell = [this](const std::string& what) { warn_of_api(node_, what); };
  HQL_ASSIGN(listening, http::Server::listen(options));
  server_ = std::move(listening);
  return limitation.empty() ? api_name_trouble(config) : limitation;
}

void ApiServer::start(const Service& service, base::Lane& maintenance, base::Task on_late_bind,
                      base::ThreadLane::FailureHandler on_failure) {
  feeds_->watch(maintenance);
  webhook_ = std::make_unique<changes::Webhook>(node_, *feeds_);
  webhook_->start();
  if (server_) return serve_routes(service, maintenance);
  if (api_listen_address(node_.config()).empty()) return;
  retries_ = base::ThreadLane::start("hql-listen", std::move(on_failure));
  listen_later([this, service, &maintenance, announce = std::move(on_late_bind)] {
    announce();
    serve_routes(service, maintenance);
  });
}

void ApiServer::serve_routes(const Service& service, base::Lane& maintenance) {
  node::Node& node = service.node;
  http::Routes routes;
  routes.check_parameters = http::ParameterCheck();
  vitals_ = std::make_unique<http::Vitals>(node, *server_, service.warnings, maintenance);
  http::add_node_routes(routes, {node, *server_, [service] { return status_json(service); }, *vitals_, service.warnings,
                                 [&backups = service.backups] { return backups.health(); }});
  vitals_->add_routes(routes);
  add_activity_routes(routes, service.activity);
  listeners_ = std::make_unique<http::Listeners>(node);
  listeners_->add_routes(routes);
  http::add_session_routes(routes, *server_);
  readers_ = std::make_unique<http::SqlReaders>(node, watch_);
  hrana_ = std::make_unique<http::hrana::Api>(node, service.scratch, *readers_, watch_);
  rqlite_ = std::make_unique<http::SqlApi>(node, service.router, *readers_);
  const http::KeptAnswers answers{[&node](const std::string& key) { return find_answer(node, key); },
                                  [&node](sqlite3* db, const std::string& key, base::Bytes answer) {
                                    return keep_answer(node, db, key, std::move(answer));
                                  }};
  files_ = std::make_unique<http::FileApi>(node, *readers_, watch_, answers);
  add_unknown_database_routes(routes);
  hrana_->add_routes(routes);
  rqlite_->add_routes(routes);
  files_->add_routes(routes);
  http::add_changes_route(routes, node, *feeds_);
  http::add_dashboard_routes(routes);
  server_->repeat(http::Vitals::kEvery, [this] {
    vitals_->tick();
    listeners_->tick();
  });
  server_->repeat(http::SqlWatch::kLookEvery, [this] { watch_.look(); });
  add_backup_routes(routes, service.backups);
  add_remote_routes(routes, service, *readers_);
  server_->start(std::move(routes));
}

void ApiServer::finish() {
  if (retries_) retries_->stop();
  if (listeners_) listeners_->stop();
  if (webhook_) webhook_->stop();
  feeds_->stop();  // streams never end by themselves
  if (server_) server_->finish();
}

bool ApiServer::stop(base::Micros deadline, base::Micros reads) {
  if (server_) server_->stop(deadline);
  if (!readers_) return true;
  const bool streams = hrana_->stop(reads);
  return readers_->stop(reads) && streams;
}

}  // namespace server
