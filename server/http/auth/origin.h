// Keeps web pages of other hosts out. A browser sends their requests with what it knows of this server: the address, or a password that its user
// has typed. A page cannot know the secret itself, so a request with `Authorization: Bearer` is let in from anywhere.
#pragma once

#include <optional>
#include <string>

#include "server/http/refusal.h"
#include "server/http/request.h"

namespace http {

// Nothing: the request may go on. 403 when its `Origin` or `Sec-Fetch-Site` says that a page of another host has sent it.
std::optional<Refusal> check_origin(const Request& request);
// For a request that has logged in by a cookie, which the browser adds by itself. What may change something must also have a header that only
// scripts of this host can send: `X-Requested-With`, or a JSON body's `Content-Type`. 403.
std::optional<Refusal> check_cookie_use(const Request& request);
// The dashboard (server/api/dashboard/web/api.js) has sent it.
bool is_dashboard(const Request& request);
// For a server without login: its `Host` must be an address, "localhost", or `own_host` (the configured name). Otherwise a page can give its own
// host name the address 127.0.0.1, and the browser takes both for one host (DNS rebinding). 421.
std::optional<Refusal> check_host(const Request& request, const std::string& own_host);

}  // namespace http
