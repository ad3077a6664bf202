// The files of server/dashboard/, which scripts/embed.py puts into the binary when it is built. Any thread.
#pragma once

#include <span>
#include <string_view>

namespace http {

struct DashboardFile {
  std::string_view name;  // "index.html"
  std::string_view type;  // of its content, as the header Content-Type says it
  std::string_view etag;  // changes with its content
  std::string_view plain;
  std::string_view gzip;
};

std::span<const DashboardFile> dashboard_files();

}  // namespace http
