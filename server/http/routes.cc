// The table of routes; see server/http/routes.h.
#include "server/http/routes.h"

#include <utility>

#include "base/check.h"

namespace http {

Routes::Route& Routes::route_at(const std::string& method, const std::string& path) {
  const bool prefix = path.size() >= 2 && path.compare(path.size() - 2, 2, "/*") == 0;
  Methods& methods = prefix ? below_[path.substr(0, path.size() - 1)] : exact_[path];
  return methods[method];
}

void Routes::add(const std::string& method, const std::string& path, Handler handler, Access access) {
  Route& route = route_at(method, path);
  route.handler = std::move(handler);
  route.access = access;
}

void Routes::allow_large_body(const std::string& path) {
  Route& route = route_at("POST", path);
  CHECK(route.handler != nullptr);
  route.takes_large_body = true;
}

void Routes::add_in_front(const std::string& method, const std::string& path, Take take) {
  const Found behind = find(method, path);
  CHECK(behind.handler != nullptr);
  Handler both = [take = std::move(take), next = *behind.handler](Request request, std::shared_ptr<Answer> answer) {
    if (!take(request, answer)) next(std::move(request), std::move(answer));
  };
  add(method, path, std::move(both), behind.access);
}

const Routes::Methods* Routes::methods_of(const std::string& path) const {
  if (const auto found = exact_.find(path); found != exact_.end()) return &found->second;
  for (std::size_t end = path.rfind('/'); end != std::string::npos;
       end = end == 0 ? std::string::npos : path.rfind('/', end - 1))
    if (const auto found = below_.find(path.substr(0, end + 1)); found != below_.end()) return &found->second;
  return nullptr;
}

Routes::Found Routes::find(const std::string& method, const std::string& path) const {
  Found out;
  const Methods* const methods = methods_of(path);
  if (methods == nullptr) return out;
  for (const auto& [name, route] : *methods) {
    out.allowed += (out.allowed.empty() ? "" : ", ") + name;
    if (name == "GET") out.allowed += ", HEAD";
    if (name != method && !(name == "GET" && method == "HEAD")) continue;
    out.handler = &route.handler;
    out.access = route.access;
    out.takes_large_body = route.takes_large_body;
  }
  return out;
}

}  // namespace http
