// Serves the files of the dashboard; see server/api/dashboard/dashboard.h.
#include "server/api/dashboard/dashboard.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "server/api/dashboard/dashboard_files.h"

namespace http {
namespace {

constexpr char kHome[] = "/dashboard/";

// The page runs its own files, talks to this node, and is shown in no frame. Whatever a database has in it stays text.
constexpr char kPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "form-action 'none'; base-uri 'none'; frame-ancestors 'none'";

bool header_has(const Request& request, const char* name, std::string_view word) {
  const auto found = request.headers.find(name);
  return found != request.headers.end() && found->second.find(word) != std::string::npos;
}

void serve(const DashboardFile& file, const Request& request, Answer& answer) {
  std::map<std::string, std::string> headers = {
      {"Cache-Control", "no-cache"},  // asks each time: a node may be replaced by a newer one
      {"Content-Security-Policy", kPolicy}, {"Cross-Origin-Resource-Policy", "same-origin"},
      {"ETag", std::string(file.etag)},     {"Referrer-Policy", "no-referrer"},
      {"Vary", "Accept-Encoding"},          {"X-Content-Type-Options", "nosniff"}};
  if (header_has(request, "if-none-match", file.etag)) return answer.send_with(304, std::move(headers), "");
  headers["Content-Type"] = file.type;
  const bool packed = header_has(request, "accept-encoding", "gzip");
  if (packed) headers["Content-Encoding"] = "gzip";
  answer.send_with(200, std::move(headers), std::string(packed ? file.gzip : file.plain));
}

}  // namespace

void add_dashboard_routes(Routes& routes) {
  for (const DashboardFile& file : dashboard_files()) {
    const Handler handler = [&file](const Request& request, const std::shared_ptr<Answer>& answer) {
      serve(file, request, *answer);
    };
    routes.add("GET", kHome + std::string(file.name), handler, Access::kPublic);
    if (file.name == "index.html") routes.add("GET", kHome, handler, Access::kPublic);
    if (file.name == "openapi.yaml") routes.add("GET", "/openapi.yaml", handler, Access::kPublic);
  }
  for (const char* const path : {"/", "/dashboard"})
    routes.add(
        "GET", path,
        [](const Request&, const std::shared_ptr<Answer>& answer) {
          answer->send_with(302, {{"Location", "dashboard/"}}, "");  // relative: a proxy may add a prefix
        },
        Access::kPublic);
}

}  // namespace http
