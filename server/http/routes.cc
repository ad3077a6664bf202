// The table of routes; see server/http/routes.h.
#include "server/http/routes.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace http {
namespace {

// Clients of databases may write a slash too many.
std::string without_spare_slashes(std::string path) {
  if (!path.starts_with("/db/")) return path;
  path.erase(std::unique(path.begin(), path.end(), [](char a, char b) { return a == '/' && b == '/'; }), path.end());
  if (path.back() == '/' && path != "/db/") path.pop_back();
  return path;
}

// What stands in `path` for the braces of `pattern`; "" if it has none. Nothing: they do not match.
std::optional<std::string_view> match_path(std::string_view pattern, std::string_view path) {
  const auto [wanted, given] = std::mismatch(pattern.begin(), pattern.end(), path.begin(), path.end(),
                                             [](char a, char b) { return a == b && a != '{'; });
  if (wanted == pattern.end() ? given != path.end() : *wanted != '{') return std::nullopt;
  const std::string_view rest(given, path.end());
  if (wanted == pattern.end() || pattern.ends_with("...}")) return rest;
  const std::string_view segment = rest.substr(0, rest.find('/'));
  if (rest.substr(segment.size()) != pattern.substr(pattern.find('}') + 1)) return std::nullopt;
  return segment;
}

}  // namespace

void Routes::add(Route route) {
  if (const std::size_t open = route.path.find('['); open != std::string::npos) {
    rows_.emplace_back(route).path.erase(open, route.path.find(']') + 1 - open);
    std::erase_if(route.path, [](char letter) { return letter == '[' || letter == ']'; });
  }
  rows_.push_back(std::move(route));
}

Routes::Found Routes::find(std::string_view method, const std::string& path) const {
  const std::string plain = without_spare_slashes(path);
  std::set<std::string_view> methods;
  bool is_literal = false;  // a row has exactly this path, so later patterns do not count
  for (const Route& route : rows_) {
    const auto part = match_path(route.path, plain);
    if (!part || (is_literal && route.path != path)) continue;
    if (route.method == (method == "HEAD" ? "GET" : method))
      return {&route, route.access.check, std::string(*part), ""};
    is_literal = route.path == path;
    methods.insert(route.method == "GET" ? "GET, HEAD" : std::string_view(route.method));
  }
  Found out;
  for (const std::string_view name : methods) out.allowed.append(out.allowed.empty() ? "" : ", ").append(name);
  return out;
}

}  // namespace http
