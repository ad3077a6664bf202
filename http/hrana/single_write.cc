// See single_write.h.
#include "http/hrana/single_write.h"

#include "exec/request.h"
#include "exec/sql_outline.h"
#include "http/hrana/results.h"

namespace http::hrana {

using Kind = StreamRequest::Kind;

Statement* single_write(Body& body) {
  if (!body.baton.empty()) return nullptr;
  StreamRequest& first = body.requests.front();
  const bool has_one = (first.kind == Kind::kExecute || first.kind == Kind::kBatch) && first.steps.size() == 1;
  if (!has_one || first.steps.front().condition) return nullptr;
  for (std::size_t i = 1; i < body.requests.size(); ++i) {
    const Kind kind = body.requests[i].kind;
    const bool is_last = i + 1 == body.requests.size();
    if (kind != (is_last ? Kind::kClose : Kind::kGetAutocommit)) return nullptr;
  }
  Statement& statement = first.steps.front().statement;
  return exec::verb_of(statement.source.sql) == exec::Verb::kChangeRows ? &statement : nullptr;
}

base::Result<std::string> result_of(const Statement& statement, const base::Result<node::ExecuteReply>& reply,
                                    const Answer& client) {
  if (!reply) return reply.error();
  HQL_ASSIGN(answer, exec::decode_answer(reply->body));
  if (answer.json.empty())
    return base::make_error(base::Code::kCommitted,
                            "committed, but what it returned is not available: the leader that ran it has gone");
  std::string out;
  StatementResult result(out, statement.wants_rows ? StatementResult::Rows::kWanted : StatementResult::Rows::kNotWanted,
                         client);
  HQL_TRY(exec::read_results(answer.json, result));
  if (!result.too_large().empty())
    return base::make_error(base::Code::kCommitted, "committed, but " + result.too_large());
  result.end(reply->committed.index);
  return out;
}

std::string results_of(const Body& body, const base::Result<std::string>& result) {
  std::string out;
  for (const StreamRequest& request : body.requests) {
    if (!out.empty()) out += ',';
    if (request.kind == Kind::kExecute && !result) {
      out += R"({"type":"error","error":)" + error_json(result.error()) + "}";
      continue;
    }
    out += R"({"type":"ok","response":{"type":")" + std::string(name_of(request.kind)) + "\"";
    if (request.kind == Kind::kExecute) out += ",\"result\":" + *result;
    if (request.kind == Kind::kBatch)
      out += R"(,"result":{"step_results":[)" + (result ? *result : "null") + R"(],"step_errors":[)" +
             (result ? "null" : error_json(result.error())) + "]}";
    if (request.kind == Kind::kGetAutocommit) out += ",\"is_autocommit\":true";
    out += "}}";
  }
  return out;
}

}  // namespace http::hrana
