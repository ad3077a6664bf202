// Server: the HTTP/1.1 listener of a node, on a libuv loop of its own (the lane "hql-http"). It speaks the protocol, checks who asks, and calls the
// handler that server/http/routes.h has for the path. docs/reference/http.md says what clients see.
// Caller: server/owned_node.cc. Its calls may come from any thread but its own lane, one at a time.
#pragma once

#include <memory>
#include <string>

#include "base/lane.h"
#include "base/result.h"
#include "net/listener.h"
#include "net/tls/tls_context.h"
#include "server/http/auth/login.h"
#include "server/http/auth/users_file.h"
#include "server/http/limits.h"
#include "server/http/routes.h"

namespace http {

struct ServerOptions {
  std::string listen;  // "host:port"; port 0: any free one
  std::string key;     // the configuration key that errors name
  std::string secret;  // without it and `users_file` there is no login, and `listen` must be a loopback address
  Limits limits;       // connections_max is lowered to half of the descriptors that the process may have
  std::shared_ptr<net::TlsContext> tls;  // null: plain. Shared with whoever changes the certificate
  std::string users_file = {};           // `api_users_file`; then there is a login also without `secret`
  UsersFile::Tell tell = {};             // what happens to that file, for people; on the lane, and in listen()
  std::string session_secrets = {};      // see server/http/auth/sessions.h
  Sessions::Time session_time = {};      // the time of the cluster; empty: of this process
  Login::SecretsSource secrets = {};     // see Login::follow()
};

struct Counts;

class Server {
 public:
  // Binds the address, so that errors are known before anything runs. Errors: those of net::open_listener(), kInternal.
  static base::Result<std::unique_ptr<Server>> listen(const ServerOptions& options);
  // Calls stop().
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // "host:port" with the real port.
  [[nodiscard]] const std::string& address() const;
  // "https://", or "http://" without TLS.
  [[nodiscard]] std::string scheme() const;
  [[nodiscard]] std::string url() const { return scheme() + address(); }
  // Accepts clients from now on. Once.
  void start(Routes routes);
  // Accepts nobody any more, and ends connections that wait for a request; requests that have begun are still answered.
  void finish();
  // Ends every connection when its answer is sent, at the latest at `deadline` (Env::now()), and joins the lane. Answers that are
  // given later go nowhere. Idempotent.
  void stop(base::Micros deadline);
  // Runs `work` on the server's lane, each time after so long, until finish(). Once, before start().
  void repeat(base::Micros every, const base::Task& work);
  // For the handlers, on the server's lane.
  [[nodiscard]] const Counts& counts() const;
  [[nodiscard]] const Login& login() const;
  [[nodiscard]] Login& login();
  [[nodiscard]] std::size_t connections() const;

 private:
  class Impl;
  explicit Server(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace http
