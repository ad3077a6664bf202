// Api: the endpoints of Hrana over HTTP, so that libSQL's clients work with a node of ours: /v2/pipeline, /v3/pipeline, /v3/cursor, and the older
// /v1/execute and /v1/batch; with /db/<name> before them for another database (http.md, "libSQL"). Requests run on server/sql/sql_threads.h.
#pragma once

#include <memory>
#include <string>

#include "node/node.h"
#include "server/api/hrana/body.h"
#include "server/api/hrana/stream.h"
#include "server/http/request.h"
#include "server/sql/sql_router.h"

namespace http::hrana {

void answer_version(const Request& request, const SharedAnswer& answer);
void refuse_protobuf(const Request& request, const SharedAnswer& answer);

class Api {
 public:
  // All must outlive this object, and this object every answer of the node.
  Api(node::Node& node, sql::SqlRouter& router)
      : node_(node),
        router_(router),
        streams_({"hql-http-stream", 128, true, sql::make_session<Stream>}, node, router.watch()) {}

  // `action`: the path without its database, such as "v3/pipeline".
  void take(const char* action, Request request, SharedAnswer answer);
  // Streams end, and later requests are refused. Before the node's databases are closed.
  bool stop(base::Micros deadline) { return streams_.stop(deadline); }

 private:
  // One request on its way. Shared by the steps that it takes one after the other.
  struct Call {
    std::string action;  // "v3/pipeline"
    Request request;
    std::shared_ptr<Answer> answer;  // shared with the server
    sql::Context context;
    Body body;
  };
  using Shared = std::shared_ptr<Call>;

  void parse(const Shared& call);
  void execute(const Shared& call, Statement& write);
  void run(const Shared& call);
  base::Task serve(Call& call, Stream& stream, const std::string& baton);

  node::Node& node_;
  sql::SqlRouter& router_;
  sql::SqlThreads streams_;
};

}  // namespace http::hrana
