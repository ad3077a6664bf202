// Routes: which handler answers which method and path. server/api_server_routes.cc has a node's table.
// Filled before the server starts, read on its loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/lane.h"
#include "base/result.h"
#include "server/http/request.h"

namespace http {

struct Access {
  enum class Check : std::uint8_t {
    kOwner,    // for users who may do everything
    kServer,   // the server asks admit() (server/http/auth/caller.h) for `permission` before the handler runs
    kHandler,  // for all users: the handler asks, because the database or the body matters
    kNone,     // no login, for load balancers. Such an answer must not tell anything that is worth a login
  };
  Check check = Check::kOwner;
  base::Permission permission = base::Permission::kAll;
};

struct QueryParameters {
  enum class IfUnknown : std::uint8_t { kWarn, kRefuse };
  std::vector<std::string_view> names;
  IfUnknown if_unknown = IfUnknown::kWarn;
};

enum class BodyLimit : std::uint8_t {
  kSmall,  // Limits::small_body_max
  kLarge,  // Limits::body_max. The handler must not parse such a body on the loop, or into a tree
  kFile,   // Routes::upload_for, else as kLarge
};

struct Route {
  std::string method;  // GET answers HEAD too
  std::string path;    // it may have one {name} for a segment or {name...} for the rest, and one [optional part]
  Access access;
  QueryParameters parameters;
  BodyLimit body;
  Handler handler;
  const char* audit = nullptr;  // its action in the audit log; null: it has none
};

class Routes {
 public:
  // The first row that matches a request gets it.
  void add(Route route);
  [[nodiscard]] const std::vector<Route>& rows() const { return rows_; }

  struct Found {
    const Route* route = nullptr;  // null: no such path, or not with this method
    Access::Check check = Access::Check::kOwner;
    std::string path_part;
    std::string
        allowed;  // without `route`: the methods of the path, as the header `Allow` lists them; "": no such path
  };
  [[nodiscard]] Found find(std::string_view method, const std::string& path) const;

  // Is asked when the head of a request with a body has arrived, and `head.caller` has logged in. Null: the body is a usual one. The other
  // arguments: Upload::Options. Only for BodyLimit::kFile.
  std::function<std::shared_ptr<Upload>(const Request& head, std::uint64_t announced, base::Task on_room)> upload_for;
  // Is asked before the handler of a request that has parameters. It returns a warning for the header of the answer, or "".
  // An error refuses the request. May be empty.
  std::function<base::Result<std::string>(const Routes&, const Route&, Request&)> check_parameters;
  std::shared_ptr<Auditor> auditor;  // null: there is no audit log. Shared by the copies of this table

 private:
  std::vector<Route> rows_;
};

}  // namespace http
