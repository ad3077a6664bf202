// Api: the endpoints of Hrana over HTTP, so that libSQL's clients work with a node of ours: /v2/pipeline, /v3/pipeline, /v3/cursor, and the older
// /v1/execute and /v1/batch; with /db/<name> before them for another database (http.md, "libSQL"). Requests run on server/api/sql/sql_threads.h.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "exec/scratch.h"
#include "node/node.h"
#include "server/api/hrana/body.h"
#include "server/api/hrana/stream.h"
#include "server/api/sql/sql_readers.h"
#include "server/api/sql/sql_threads.h"
#include "server/http/refusal.h"
#include "server/http/request.h"
#include "server/http/routes.h"

namespace http::hrana {

class Api {
 public:
  // All must outlive this object, and this object every answer of the node.
  Api(node::Node& node, exec::Scratch& scratch, SqlReaders& readers, SqlWatch& watch)
      : node_(node),
        scratch_(scratch),
        readers_(readers),
        streams_({"hql-http-stream", 128, true, make_session<Stream>}, node, watch) {}

  // There must be a route "/db/*" already.
  void add_routes(Routes& routes);
  // Streams end, and later requests are refused. Before the node's databases are closed.
  bool stop(base::Micros deadline) { return streams_.stop(deadline); }

 private:
  // One request on its way. Shared by the steps that it takes one after the other.
  struct Call {
    std::string action;  // "v3/pipeline"
    Request request;     // without its body
    std::string json;
    std::shared_ptr<Answer> answer;  // shared with the server
    Wishes wishes;
    Body body;
  };
  using Shared = std::shared_ptr<Call>;

  // For the same paths behind /db/<name>. False: this is none of them.
  bool take(Request& request, const std::shared_ptr<Answer>& answer);
  void begin(Request request, std::shared_ptr<Answer> answer, const std::string& action);
  void parse(const Shared& call);
  static std::optional<Refusal> may_run(Call& call);
  void execute(const Shared& call, Statement& write);
  void look_for_database(const Shared& call);
  void run(const Shared& call);
  base::Task serve(Call& call, Stream& stream, const std::string& baton);

  node::Node& node_;
  exec::Scratch& scratch_;
  SqlReaders& readers_;
  SqlThreads streams_;
};

}  // namespace http::hrana
