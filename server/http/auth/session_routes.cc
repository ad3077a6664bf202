// See session_routes.h.
#include "server/http/auth/session_routes.h"

#include <memory>
#include <string>

#include "server/http/auth/caller.h"
#include "server/http/auth/origin.h"
#include "server/http/reply.h"

namespace http {
namespace {

using SharedAnswer = std::shared_ptr<Answer>;

// A proxy in front may speak TLS for the node.
bool is_secure(const Server& server, const Request& request) {
  const auto proxy = request.headers.find("x-forwarded-proto");
  return server.scheme() == "https://" || (proxy != request.headers.end() && proxy->second == "https");
}

void send(Answer& answer, const std::string& cookie) {
  std::map<std::string, std::string> headers = {{"Content-Type", kJson}, {"Cache-Control", "no-store"}};
  if (!cookie.empty()) headers["Set-Cookie"] = cookie;
  answer.send_with(200, std::move(headers), "{}\n");
}

void begin(Server& server, const Request& request, Answer& answer) {
  // Also with `Bearer`, which other requests may come with from anywhere: no other page logs a browser in.
  if (const auto refusal = check_origin(request)) return send_refusal(answer, *refusal);
  const std::string cookie = server.login().keep(request, is_secure(server, request));
  if (cookie.empty() && server.login().needed())
    return send_refusal(
        answer, {401, "log in: send a name and a password as `Authorization: Basic`", {{"WWW-Authenticate", kBasic}}});
  send(answer, cookie);
}

}  // namespace

void add_session_routes(Routes& routes, Server& server) {
  routes.add(
      "POST", "/session",
      [&server](const Request& request, const SharedAnswer& answer) { begin(server, request, *answer); },
      Access::kAsks);
  routes.add(
      "DELETE", "/session",
      [&server](const Request& request, const SharedAnswer& answer) {
        send(*answer, server.login().forget(request, is_secure(server, request)));
      },
      Access::kAsks);
}

}  // namespace http
