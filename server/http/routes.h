// Routes: which handler answers which method and path. Filled before the server starts, read on its loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/lane.h"
#include "base/result.h"
#include "server/http/request.h"

namespace http {

enum class Access : std::uint8_t {
  kLogin,   // for users who may do everything
  kAsks,    // for all users: the handler asks admit() (server/http/auth/caller.h) before it acts
  kPublic,  // no login, for load balancers. Such an answer must not tell anything that is worth a login
};

class Routes {
 public:
  // `path` is "/db/query", or "/db/*" for everything below "/db/". An exact path goes before a prefix, a longer prefix before a
  // shorter one. GET answers HEAD too. A route that is added again replaces the first.
  void add(const std::string& method, const std::string& path, Handler handler, Access access = Access::kLogin);

  // For a path that several APIs share. `take` is asked before the handlers that were added so far. False: the request is not for it.
  using Take = std::function<bool(Request&, const std::shared_ptr<Answer>&)>;
  void add_in_front(const std::string& method, const std::string& path, Take take);

  // POST to `path`, which has been added, takes Limits::body_max bytes. Its handler must not parse a large body on the loop, or into a tree.
  void allow_large_body(const std::string& path);

  struct Found {
    const Handler* handler = nullptr;  // null: no such path, or not with this method
    Access access = Access::kLogin;
    bool takes_large_body = false;
    std::string allowed;  // the methods that the path has, as the header `Allow` lists them; "": no such path
  };
  [[nodiscard]] Found find(const std::string& method, const std::string& path) const;

  // Is asked when the head of a request with a body has arrived, and `head.caller` has logged in. Null: the body is a usual one. The other
  // arguments: Upload::Options. May be empty.
  std::function<std::shared_ptr<Upload>(const Request& head, std::uint64_t announced, base::Task on_room)> upload_for;
  // Is asked before the handler of a request that has parameters. It returns a warning for the header of the answer, or "".
  // An error refuses the request. May be empty.
  std::function<base::Result<std::string>(Request&)> check_parameters;

 private:
  struct Route {
    Handler handler;
    Access access = Access::kLogin;
    bool takes_large_body = false;
  };
  using Methods = std::map<std::string, Route>;
  Route& route_at(const std::string& method, const std::string& path);
  [[nodiscard]] const Methods* methods_of(const std::string& path) const;

  std::map<std::string, Methods> exact_;
  std::map<std::string, Methods> below_;  // the key ends with "/"
};

}  // namespace http
