// Where a node listens for HTTP clients, and with which answers; see server/api_server.h.
#include "server/api_server.h"

#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "net/address.h"
#include "server/api/parameters.h"
#include "server/audit/requests.h"
#include "server/http/copy_file.h"
#include "server/service/answers.h"
#include "server/start/inputs.h"
#include "server/start/own_name.h"
#include "server/start/protection.h"

namespace server {
namespace {

constexpr char kKey[] = "listen_addr_api";
constexpr base::Micros kListenEvery = base::kSecond;

void warn_of_api(node::Node& node, const std::string& what) {
  base::log_warn("http: " + what);
  node.note("api", what);
}

}  // namespace

ApiServer::ApiServer(node::Node& node, std::shared_ptr<net::TlsContext> tls, http::Login::SecretsSource secrets)
    : node_(node), tls_(std::move(tls)), secrets_(std::move(secrets)), feeds_(std::make_unique<changes::Feeds>(node)) {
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
    if (!tls_ && own && !net::is_loopback(*own))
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
  if (!config.has_login() && !net::is_loopback(parsed)) {
    const std::string own = net::to_string({"127.0.0.1", parsed.port});
    limitation = "without `secret_api` only programs of this machine are served, on " + own + " instead of " + wanted +
                 "; set `secret_api` to 16 or more random characters, or `api_users_file`, and restart the node";
    wanted = own;
  }
  http::ServerOptions options{wanted, kKey, config.secret_api, {}, tls_};
  options.limits.body_max = config.http_body_max;
  options.users_file = config.api_users_file;
  options.session_secrets = config.secret_raft + config.secret_api;
  options.session_time = [this] { return node_.replicated_now(); };
  options.tell = [this](const std::string& what) { warn_of_api(node_, what); };
  options.secrets = secrets_;
  HQL_ASSIGN(listening, http::Server::listen(options));
  server_ = std::move(listening);
  return limitation.empty() ? api_name_trouble(config) : limitation;
}

void ApiServer::start(const Service& service, base::Lane& maintenance, base::Task on_late_bind,
                      base::ThreadLane::FailureHandler on_failure) {
  feeds_->watch(maintenance);
  renew_webhook();
  if (server_) return serve_routes(service, maintenance);
  if (api_listen_address(node_.config()).empty()) return;
  retries_ = base::ThreadLane::start("hql-listen", std::move(on_failure));
  listen_later([this, service, &maintenance, announce = std::move(on_late_bind)] {
    announce();
    serve_routes(service, maintenance);
  });
}

void ApiServer::renew_webhook() {
  const changes::WebhookSettings settings = changes::webhook_settings(node_);
  if (webhook_ && webhook_->settings() == settings) return;
  webhook_.reset();
  webhook_ = std::make_unique<changes::Webhook>(node_, *feeds_, settings);
  if (!is_turned_off(Guarded::kWebhook)) webhook_->start();
}

void ApiServer::serve_routes(const Service& service, base::Lane& maintenance) {
  node::Node& node = service.node;
  http::Routes routes;
  routes.check_parameters = http::ParameterCheck();
  routes.auditor = audit::make_auditor(service.audit, node.config());
  vitals_ = std::make_unique<http::Vitals>(node, *server_, service.warnings, maintenance);
  listeners_ = std::make_unique<http::Listeners>(node);
  hrana_ = std::make_unique<http::hrana::Api>(node, service.router);
  rqlite_ = std::make_unique<http::SqlApi>(node, service.router);
  const http::KeptAnswers answers{[&node](const std::string& key) { return find_answer(node, key); },
                                  [&node](sqlite3* db, const std::string& key, base::Bytes answer) {
                                    return keep_answer(node, db, key, std::move(answer));
                                  }};
  files_ = std::make_unique<http::FileApi>(node, service.router, answers);
  server_->repeat(http::Vitals::kEvery, [this] {
    vitals_->tick();
    listeners_->tick();
  });
  server_->repeat(sql::SqlWatch::kLookEvery, [&watch = service.router.watch()] { watch.look(); });
  routes.upload_for = std::bind_front(&http::FileApi::upload_for, files_.get());
  for (http::Route& route : route_table(service)) routes.add(std::move(route));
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
  return !hrana_ || hrana_->stop(reads);
}

}  // namespace server
