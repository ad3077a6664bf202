// ParameterCheck: reports the query parameters that a request sends in vain (http.md, "Parameters").
// It runs before the handler (Routes::check_parameters), on the loop of the server.
#pragma once

#include <set>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "server/http/routes.h"

namespace http {

class ParameterCheck {
 public:
  // Returns all warnings in one line, or "". Logs them, and sets `request.warnings`.
  // kArgument: the route refuses a parameter that it does not know.
  base::Result<std::string> operator()(const Routes& routes, const Route& route, Request& request);

 private:
  void log_sparingly(const std::string& text);

  std::set<std::string> logged_;  // in the current period
  base::Micros period_end_ = 0;
};

}  // namespace http
