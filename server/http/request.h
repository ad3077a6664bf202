// One HTTP request and its answer, as the parts that answer see them (server/http/routes.h). The server (server/http/server.h) makes them.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clients/waiter.h"
#include "base/permission.h"
#include "server/http/auditor.h"

namespace http {

class Caller;
class Upgraded;
class Upload;

inline constexpr char kWaitsForCluster[] =
    "hiqlite: HQL_WAITING_FOR_NODES: this node has no data yet, and waits for its cluster";

struct Request {
  std::string method;                          // "GET", "POST", ...
  std::string path;                            // decoded, without the query
  std::map<std::string, std::string> query;    // decoded; a parameter without "=" has the value ""
  std::map<std::string, std::string> headers;  // names in lower case
  std::string body;                            // whole: at most Limits::body_max bytes
  std::string user;                            // who has logged in; "": nobody had to
  std::shared_ptr<const Caller>
      caller;  // what that user may do (server/http/auth/caller.h); null: nobody was asked to log in
  std::shared_ptr<Upload> upload;      // has the body instead, if that is a file (server/http/upload.h); usually null
  std::set<std::string> contradicted;  // parameters that came again with another value; `query` has the first
  std::vector<std::string> warnings;   // about parameters, for an answer whose body has a place for them
  std::string path_part;               // what stands for the {name} in the path of its route
  base::Permission permission = base::Permission::kAll;  // of its route
  std::string address;                                   // "host:port" of the client
  bool may_see_no_data = false;                          // the node does not know yet whether its cluster needs a login
  Auditor* auditor = nullptr;                            // of the server; null: there is no audit log

  [[nodiscard]] bool has(const std::string& parameter) const { return query.count(parameter) != 0; }
  // "" when it is absent.
  [[nodiscard]] std::string parameter(const std::string& name) const {
    const auto found = query.find(name);
    return found == query.end() ? std::string() : found->second;
  }
  [[nodiscard]] std::string_view header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string_view() : found->second;
  }
  [[nodiscard]] bool header_has(const std::string& name, std::string_view word) const {
    return header(name).find(word) != std::string_view::npos;
  }
};

// The answer to one request. From any thread; one thread at a time. After the client has gone, all calls do nothing.
// An answer that is destroyed before end() closes the connection, so that the client sees that it is not whole.
// give_up() breaks off an answer that has begun. It does nothing after upgrade(): that connection has other requests too.
class Answer : public base::Waiter {
 public:
  // Once, before the body.
  virtual void begin(int status, const std::map<std::string, std::string>& headers) = 0;
  // A part of the body. Waits while too much is unsent, so never call it on a loop. False: the client has gone, stop the work.
  virtual bool write(std::string_view part) = 0;
  // The same without waiting, for streams that never end: who calls it asks has_room() before.
  virtual void add(std::string_view part) { write(part); }
  [[nodiscard]] virtual bool has_room() const { return true; }
  virtual void end() = 0;
  // begin(), one part of any size and end() in one; never waits.
  virtual void send(int status, std::string_view content_type, std::string body) = 0;
  // The same with any headers.
  virtual void send_with(int status, std::map<std::string, std::string> headers, std::string body) = 0;
  // Only inside the call of the handler, and instead of begin(): 101, and from then on the connection speaks `protocol` with `line`. write() then
  // sends bytes as they are, from any threads at once, and never waits. `line` may hold this answer.
  virtual void upgrade(const std::string& protocol, std::shared_ptr<Upgraded> line) = 0;
  // The work for this request keeps `more` bytes in memory, until the answer ends. False: the server, or the share of this user, has no room.
  [[nodiscard]] virtual bool hold(std::size_t /*more*/) const { return true; }
  // This request changes nothing, so its work may end when the client has closed the connection. The server then probes a client that has sent
  // its FIN (Outbox::probe()). Not for event streams: the last bytes of each part are sent only with the next part.
  virtual void mark_read_only() {}
  // For the audit log: long work begins; and the work has failed, whatever the status will say.
  virtual void note_admitted() {}
  virtual void note_failure(base::Code /*code*/) {}
};

using SharedAnswer = std::shared_ptr<Answer>;  // by the server and the handler
// Called on the loop of the server: it must return at once and answer later, also from another thread.
using Handler = std::function<void(Request, std::shared_ptr<Answer>)>;

}  // namespace http
