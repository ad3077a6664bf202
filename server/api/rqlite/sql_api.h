// SqlApi: /db/execute, /db/query and /db/request, with the bodies, parameters and answers of rqlite, so that its clients work with a node of ours
// (docs/reference/http.md, "SQL"). Writes go to the leader as hql_execute() does; reads run on threads of this node.
#pragma once

#include <memory>
#include <vector>

#include "exec/request.h"
#include "node/node.h"
#include "server/api/sql/sql_options.h"
#include "server/api/sql/sql_output.h"
#include "server/http/request.h"
#include "server/sql/sql_router.h"

namespace http {

class SqlApi {
 public:
  // All must outlive this object, and this object every answer of the node.
  SqlApi(node::Node& node, sql::SqlRouter& router) : node_(node), router_(router) {}

  enum class Action : std::uint8_t { kExecute, kQuery, kEither };
  void take(Action action, Request request, SharedAnswer answer);

 private:
  // One request on its way. Shared by the steps that it takes one after the other.
  struct Call {
    Request request;
    std::shared_ptr<Answer> answer;  // shared with the server
    SqlOptions options;
    std::vector<exec::Statement> statements;
    base::Micros began = 0;
    bool only_errors = false;  // a queued write to /db/execute: it has no results unless one is an error
  };
  using Shared = std::shared_ptr<Call>;

  void parse(const Shared& call, Action action);
  void execute(const Shared& call);
  void vacuum(const Shared& call, base::Micros deadline);
  void query(const Shared& call);
  void read_when_known(const Shared& call);
  void either(const Shared& call);
  void read(const Shared& call, sql::SqlConnections& connections);
  static bool is_short(const Call& call, const base::Result<node::ExecuteReply>& reply);
  void answer_write(const Shared& call, const base::Result<node::ExecuteReply>& reply, SqlOutput::Flow flow);

  node::Node& node_;
  sql::SqlRouter& router_;
};

}  // namespace http
