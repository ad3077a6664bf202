// SqlApi: /db/execute, /db/query and /db/request, with the bodies, parameters and answers of rqlite, so that its clients work with a node of ours
// (docs/reference/http.md, "SQL"). Writes go to the leader as hql_execute() does; reads run on threads of this node.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "exec/request.h"
#include "node/node.h"
#include "server/api/sql/sql_options.h"
#include "server/api/sql/sql_readers.h"
#include "server/api/sql/sql_router.h"
#include "server/http/routes.h"

namespace http {

class SqlApi {
 public:
  // All must outlive this object, and this object every answer of the node.
  SqlApi(node::Node& node, SqlRouter& router, SqlReaders& readers) : node_(node), router_(router), readers_(readers) {}

  // Once, before the server starts. There must be a route "/db/*" already.
  void add_routes(Routes& routes);

 private:
  // One request on its way. Shared by the steps that it takes one after the other.
  struct Call {
    Request request;
    std::shared_ptr<Answer> answer;  // shared with the server
    SqlOptions options;
    std::string database;  // its name, also when the client has named none
    std::vector<exec::Statement> statements;
    base::Micros began = 0;
    bool only_errors = false;  // a queued write to /db/execute: it has no results unless one is an error
  };
  using Shared = std::shared_ptr<Call>;
  using Step = void (SqlApi::*)(const Shared&);

  void take(Request request, std::shared_ptr<Answer> answer, Step then);
  void parse(const Shared& call, Step then);
  void execute(const Shared& call);
  void vacuum(const Shared& call, base::Micros deadline);
  void query(const Shared& call);
  void read_when_known(const Shared& call);
  void either(const Shared& call);
  void read(const Shared& call, SqlConnections& connections);
  static bool is_short(const Call& call, const base::Result<node::ExecuteReply>& reply);
  void answer_write(const Shared& call, const base::Result<node::ExecuteReply>& reply, SqlOutput::Flow flow);
  void on_reader(const Shared& call, SqlReaders::Work work);

  node::Node& node_;
  SqlRouter& router_;
  SqlReaders& readers_;
};

}  // namespace http
