// Which web pages may ask; see server/http/auth/origin.h.
#include "server/http/auth/origin.h"

#include "base/text/ascii.h"
#include "net/address.h"

namespace http {
namespace {

std::string header_of(const Request& request, const char* name) {
  return base::lower_case(std::string(request.header(name)));
}

std::string after_scheme(const std::string& origin) {
  const std::size_t at = origin.find("://");
  return at == std::string::npos ? origin : origin.substr(at + 3);
}

std::string without_port(const std::string& host) {
  const std::size_t colon = host.rfind(':');
  const std::size_t bracket = host.rfind(']');
  const bool has_port = colon != std::string::npos && (bracket == std::string::npos || colon > bracket);
  std::string name = has_port ? host.substr(0, colon) : host;
  if (name.size() > 2 && name.front() == '[' && name.back() == ']') name = name.substr(1, name.size() - 2);
  return name;
}

// A page of another origin has sent it, or a proxy has rewritten `Host`.
bool origin_differs_from_host(const Request& request) {
  const std::string origin = header_of(request, "origin");
  return !origin.empty() && after_scheme(origin) != header_of(request, "host");
}

// No stranger's DNS server decides where this name leads.
bool is_safe_name(const std::string& name, const std::string& own_host) {
  return name == "localhost" || name == own_host || net::numeric_address({name, 0});
}

}  // namespace

std::optional<Refusal> check_origin(const Request& request) {
  const std::string site = header_of(request, "sec-fetch-site");
  if (site == "same-origin" || (site.empty() && is_dashboard(request))) return std::nullopt;
  if (!origin_differs_from_host(request) && site != "cross-site" && site != "same-site") return std::nullopt;
  const std::string origin = header_of(request, "origin");
  return Refusal{403,
                 "a web page of another host" + (origin.empty() ? "" : " (" + origin + ")") +
                     " has sent this request; it needs `Authorization: Bearer <secret_api>`" +
                     (site.empty() ? ". If that host is a proxy for this node, let it pass the header `Host` on" : ""),
                 {}};
}

std::optional<Refusal> check_proxied_name(const Request& request, const std::string& own_host) {
  if (!origin_differs_from_host(request)) return std::nullopt;
  const std::string origin = header_of(request, "origin");
  if (origin.starts_with("https://") || is_safe_name(without_port(after_scheme(origin)), own_host)) return std::nullopt;
  return Refusal{403,
                 "without a login, a page behind a proxy needs HTTPS, localhost or an IP address, and this one is at " +
                     origin + "; set `secret_api` and log in, or see \"Reverse proxy\" in docs/operations/security.md",
                 {}};
}

std::optional<Refusal> check_cookie_use(const Request& request) {
  if (request.method == "GET" || request.method == "HEAD") return std::nullopt;
  if (request.headers.count("x-requested-with") != 0) return std::nullopt;
  if (header_of(request, "content-type").starts_with("application/json")) return std::nullopt;
  return Refusal{403,
                 "a session needs the header `X-Requested-With` or `Content-Type: application/json` for this request; "
                 "nothing was changed",
                 {}};
}

bool is_dashboard(const Request& request) { return header_of(request, "x-requested-with") == "dashboard"; }

std::optional<Refusal> check_host(const Request& request, const std::string& own_host) {
  const std::string name = without_port(header_of(request, "host"));
  if (name.empty() || is_safe_name(name, own_host)) return std::nullopt;
  return Refusal{
      421,
      "without `secret_api` this server answers requests for localhost or an address, and not for the host \"" + name +
          "\"; set `secret_api`, or let a proxy send the address of the node as `Host`",
      {}};
}

}  // namespace http
