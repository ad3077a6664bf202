// See session_routes.h.
#include "server/http/auth/session_routes.h"

#include <string>

#include "server/http/auth/caller.h"
#include "server/http/auth/origin.h"
#include "server/http/reply.h"

namespace http {
namespace {

// A proxy in front may speak TLS for the node.
bool is_secure(const Server& server, const Request& request) {
  return server.scheme() == "https://" || request.header("x-forwarded-proto") == "https";
}

void send(Answer& answer, const std::string& cookie) {
  std::map<std::string, std::string> headers = {{"Content-Type", kJson}, {"Cache-Control", "no-store"}};
  if (!cookie.empty()) headers["Set-Cookie"] = cookie;
  answer.send_with(200, std::move(headers), "{}\n");
}

}  // namespace

void begin_session(Server& server, const Request& request, const SharedAnswer& answer) {
  // Also with `Bearer`, which other requests may come with from anywhere: no other page logs a browser in.
  if (const auto refusal = check_origin(request)) return send_refusal(*answer, *refusal);
  const std::string cookie = server.login().keep(request, is_secure(server, request));
  if (cookie.empty() && server.login().needed())
    return send_refusal(
        *answer, {401, "log in: send a name and a password as `Authorization: Basic`", {{"WWW-Authenticate", kBasic}}});
  send(*answer, cookie);
}

void end_session(Server& server, const Request& request, const SharedAnswer& answer) {
  send(*answer, server.login().forget(request, is_secure(server, request)));
}

}  // namespace http
