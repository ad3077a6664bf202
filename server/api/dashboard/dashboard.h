// The dashboard (dashboard.md): its files at /dashboard/, and a redirect from / to there. They need no login, because they tell nothing of
// this node: the page asks for the secret, and sends it with its requests. On the loop of the server.
#pragma once

#include "server/http/request.h"

namespace http {

// Serves one of dashboard_files().
Handler dashboard_file(std::string_view name);
void redirect_to_dashboard(const Request& request, const SharedAnswer& answer);

}  // namespace http
