// POST /session and DELETE /session: a browser logs in and out (server/http/auth/sessions.h, http.md "Sessions"). On the loop of the server.
#pragma once

#include "server/http/routes.h"
#include "server/http/server.h"

namespace http {

// `server` outlives its routes.
void add_session_routes(Routes& routes, Server& server);

}  // namespace http
