// POST /session and DELETE /session: a browser logs in and out (server/http/auth/sessions.h, http.md "Sessions"). On the loop of the server.
#pragma once

#include "server/http/server.h"

namespace http {

void begin_session(Server& server, const Request& request, const SharedAnswer& answer);
void end_session(Server& server, const Request& request, const SharedAnswer& answer);

}  // namespace http
