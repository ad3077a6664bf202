// The dashboard (dashboard.md): its files at /dashboard/, and a redirect from / to there. They need no login, because they tell nothing of
// this node: the page asks for the secret, and sends it with its requests. On the loop of the server.
#pragma once

#include "server/http/routes.h"

namespace http {

void add_dashboard_routes(Routes& routes);

}  // namespace http
