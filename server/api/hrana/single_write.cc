// See single_write.h.
#include "server/api/hrana/single_write.h"

#include "exec/request.h"
#include "exec/sandbox/sql_outline.h"
#include "server/api/hrana/results.h"

namespace http::hrana {
namespace {

using Kind = StreamRequest::Kind;

}  // namespace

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
    return exec::without_results(exec::RequestKind::kEach, answer, exec::why_lost(reply->rows_lost));
  base::JsonText out;
  StatementResult result(out, statement.wants_rows ? StatementResult::Rows::kWanted : StatementResult::Rows::kNotWanted,
                         client);
  HQL_TRY(exec::read_results(answer.json, result));
  if (!result.too_large().empty()) return exec::without_results(exec::RequestKind::kEach, answer, result.too_large());
  result.end(reply->committed.index);
  return out.take();
}

std::string results_of(const Body& body, const base::Result<std::string>& result) {
  base::JsonText out;
  out.begin_object().key("results").begin_array();
  for (const StreamRequest& request : body.requests) {
    out.begin_object().key("type");
    if (request.kind == Kind::kExecute && !result) {
      out.text("error").key("error").raw(error_json(result.error())).end_object();
      continue;
    }
    out.text("ok").key("response").begin_object().key("type").text(name_of(request.kind));
    if (request.kind == Kind::kExecute) out.key("result").raw(*result);
    if (request.kind == Kind::kBatch) {
      out.key("result").begin_object().key("step_results").begin_array().raw(result ? *result : "null").end_array();
      out.key("step_errors").begin_array().raw(result ? "null" : error_json(result.error())).end_array().end_object();
    }
    if (request.kind == Kind::kGetAutocommit) out.key("is_autocommit").boolean(true);
    out.end_object().end_object();
  }
  out.end_array().key("baton").null().key("base_url").null().end_object();
  return out.take();
}

}  // namespace http::hrana
