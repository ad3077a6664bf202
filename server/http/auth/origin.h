// Keeps web pages of other hosts out. A browser sends their requests with what it knows of this server: the address, or a password that its user
// has typed. A page cannot know the secret itself, so a request with `Authorization: Bearer` is let in from anywhere.
#pragma once

#include <optional>
#include <string>

#include "server/http/refusal.h"
#include "server/http/request.h"

namespace http {

// Nothing: the request may go on. 403 when its `Origin` or `Sec-Fetch-Site` says that a page of another host has sent it.
// A proxy may rewrite `Host`, so `Origin` need not match it if the browser vouches for the page: by `Sec-Fetch-Site: same-origin`, or, since plain
// HTTP lacks that header, by the dashboard's `X-Requested-With`. Another origin needs a CORS preflight to send that, and this server grants none.
std::optional<Refusal> check_origin(const Request& request);
// For a request without credentials, after check_origin(). A proxy that rewrites `Host` hides DNS rebinding from check_host(). So the same rule
// applies to the name in `Origin`, unless a certificate has proved that name. 403.
std::optional<Refusal> check_proxied_name(const Request& request, const std::string& own_host);
// For a request that has logged in by a cookie, which the browser adds by itself. What may change something must also have a header that only
// scripts of this host can send: `X-Requested-With`, or a JSON body's `Content-Type`. 403.
std::optional<Refusal> check_cookie_use(const Request& request);
// The dashboard (server/dashboard/api.js) has sent it.
bool is_dashboard(const Request& request);
// For a server without login: its `Host` must be an address, "localhost", or `own_host` (the configured name). Otherwise a page can give its own
// host name the address 127.0.0.1, and the browser takes both for one host (DNS rebinding). 421.
std::optional<Refusal> check_host(const Request& request, const std::string& own_host);

}  // namespace http
