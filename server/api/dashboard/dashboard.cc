// Serves the files of the dashboard; see server/api/dashboard/dashboard.h.
#include "server/api/dashboard/dashboard.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/check.h"
#include "server/api/dashboard/dashboard_files.h"

namespace http {
namespace {

// The page runs its own files, talks to this node, and is shown in no frame. Whatever a database has in it stays text.
constexpr char kPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "form-action 'none'; base-uri 'none'; frame-ancestors 'none'";

void serve(const DashboardFile& file, const Request& request, Answer& answer) {
  std::map<std::string, std::string> headers = {
      {"Cache-Control", "no-cache"},  // asks each time: a node may be replaced by a newer one
      {"Content-Security-Policy", kPolicy}, {"Cross-Origin-Resource-Policy", "same-origin"},
      {"ETag", std::string(file.etag)},     {"Referrer-Policy", "no-referrer"},
      {"Vary", "Accept-Encoding"},          {"X-Content-Type-Options", "nosniff"}};
  if (request.header_has("if-none-match", file.etag)) return answer.send_with(304, std::move(headers), "");
  headers["Content-Type"] = file.type;
  const bool packed = request.header_has("accept-encoding", "gzip");
  if (packed) headers["Content-Encoding"] = "gzip";
  answer.send_with(200, std::move(headers), std::string(packed ? file.gzip : file.plain));
}

}  // namespace

Handler dashboard_file(std::string_view name) {
  const auto files = dashboard_files();
  const auto file = std::find_if(files.begin(), files.end(), [name](const auto& each) { return each.name == name; });
  CHECK(file != files.end());
  return [file = *file](const Request& request, const SharedAnswer& answer) { serve(file, request, *answer); };
}

void redirect_to_dashboard(const Request&, const SharedAnswer& answer) {
  answer->send_with(302, {{"Location", "dashboard/"}}, "");  // relative: a proxy may add a prefix
}

}  // namespace http
