// See api.h. A request goes through these steps:
//   take     on the server's loop: the database and how fresh reads are; a large body is parsed by another thread
//   execute  when it is one write: the leader runs it, and that is all
//   look     waits, without a thread, until this node knows a database that another one has just created
//   serve    on the thread of the stream
#include "server/api/hrana/api.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/release.h"
#include "exec/submit.h"
#include "server/api/hrana/requests.h"
#include "server/api/hrana/results.h"
#include "server/api/hrana/single_write.h"
#include "server/api/rqlite/sql_body.h"
#include "server/api/sql/sql_options.h"
#include "server/api/sql/sql_output.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"

namespace http::hrana {
namespace {

constexpr std::size_t kParsedOnLoop = 16 << 10;    // bytes of JSON: some ten microseconds
constexpr std::size_t kWrittenOnLoop = 64 << 10;   // bytes of results
constexpr char kPlainJson[] = "application/json";  // its clients compare the whole header

void send_trouble(Answer& answer, const base::Error& error) {
  answer.send(status_of(error), kPlainJson, error_json(error));
}

// A client that sees this code begins a new stream.
void send_expired(Answer& answer, const base::Error& error) {
  answer.send(410, kPlainJson, error_json(error, "STREAM_EXPIRED"));
}

std::size_t size_in_memory(const Body& body) {
  std::size_t size = 0;
  for (const StreamRequest& request : body.requests)
    for (const Step& step : request.steps) size += sizeof step + parsed_size(step.statement.source);
  return size;
}

}  // namespace

void answer_version(const Request&, const SharedAnswer& answer) {
  answer->send(200, "text/plain", "Hrana over HTTP, JSON\n");
}

void refuse_protobuf(const Request&, const SharedAnswer& answer) {
  send_trouble(*answer,
               base::make_error(base::Code::kNotFound,
                                "Protobuf is not supported: use /v3/pipeline and /v3/cursor, which take JSON"));
}

void Api::take(const char* action, Request request, SharedAnswer answer) {
  auto options = sql_options(request, node_.config());
  if (!options) return send_trouble(*answer, options.error());
  if (options->time_max != 0 && (options->db_timeout == 0 || options->db_timeout > options->time_max))
    options->db_timeout = options->time_max;
  const auto call =
      std::make_shared<Call>(Call{action, std::move(request), std::move(answer), std::move(*options), {}});
  if (call->request.body.size() <= kParsedOnLoop) return parse(call);
  router_.run(call->context.sharer, [this, call](sql::SqlConnections&) { parse(call); });
}

void Api::parse(const Shared& call) {
  auto body = read_body(call->request.body);
  base::release(call->request.body);
  if (!body) return send_trouble(*call->answer, body.error());
  if (!call->answer->hold(size_in_memory(*body))) return send_trouble(*call->answer, no_room_for_request());
  call->body = std::move(*body);
  if (Auditor* const auditor = call->request.auditor)
    for (const StreamRequest& request : call->body.requests)
      for (const Step& step : request.steps) auditor->look_at_sql(call->request, step.statement.source.sql);
  const sql::Context& context = call->context;
  std::size_t statements = 0;
  for (const StreamRequest& request : call->body.requests) statements += request.steps.size();
  // Who may only read gets a stream that only reads.
  if (const auto refusal = admit(call->request, call->request.permission, context.database, statements))
    return send_refusal(*call->answer, *refusal);
  const Caller& caller = *call->request.caller;
  const bool is_one =
      call->body.requests.size() == 1 && call->body.requests.front().kind == StreamRequest::Kind::kBatch;
  if (call->action == "v3/cursor" && !is_one)
    return send_trouble(*call->answer, base::make_error(base::Code::kArgument, "a cursor is for one \"batch\""));
  if (Statement* const write = single_write(call->body); write != nullptr && call->action != "v3/cursor") {
    const bool ends = call->body.requests.size() > 1 || call->action == "v1/execute";
    // A stream counts the rows, and says why somebody may not write.
    const bool is_free = context.may_write && caller.limits().rows == 0 && caller.limits().bytes == 0;
    if (ends && is_free) return execute(call, *write);
  }
  if (call->request.headers.count("idempotency-key") != 0)
    return send_trouble(*call->answer,
                        base::make_error(base::Code::kArgument,
                                         "Idempotency-Key cannot be kept for a request that needs a stream; nothing "
                                         "was applied; send it to /db/execute, or without the header"));
  const bool creates = context.may_write && context.database == node_.config().filename_db;
  if (creates || node_.database_id(context.database)) return run(call);
  // A stream takes a database for empty when this node does not know it. But it may be on its way from a backup, or another node may have
  // created it a moment ago.
  const base::Micros deadline = node_.now() + context.timeout_or(node_.commit_timeout());
  exec::when_known(node_, call->context.database, {}, deadline, [this, call](const base::Status& known) {
    known ? run(call) : send_trouble(*call->answer, known.error());
  });
}

void Api::execute(const Shared& call, Statement& write) {
  const auto once = once_of(call->request);
  if (!once) return send_trouble(*call->answer, once.error());
  exec::Request request;
  request.once = *once;
  request.kind = exec::RequestKind::kEach;
  request.foreign_keys = 1;
  request.own_database = call->context.sees == exec::Sees::kDatabase;
  request.timeout_ms = static_cast<std::uint32_t>(call->context.db_timeout / base::kMillisecond);
  request.statements.push_back(std::move(write.source));
  const auto reply_to = [call, &write](const base::Result<node::ExecuteReply>& reply) {
    const base::Result<std::string> result = result_of(write, reply, *call->answer);
    if (call->action != "v1/execute") return call->answer->send(200, kPlainJson, results_of(call->body, result));
    if (!result) return send_trouble(*call->answer, result.error());
    call->answer->send(200, kPlainJson, "{\"result\":" + *result + "}");
  };
  const base::Micros timeout = call->context.timeout_or(
      wait_for_write(call->request, request, std::max(node_.commit_timeout(), kWriterPatience)));
  router_.submit({vfs::this_process(call->context.user), 0, call->answer, call->context.sharer}, call->context.database,
                 exec::encode(request), node_.now() + timeout,
                 [this, call, reply_to](base::Result<node::ExecuteReply> reply) {
                   if (!reply || reply->body.size() <= kWrittenOnLoop) return reply_to(reply);
                   if (!call->answer->hold(reply->body.size())) return reply_to(exec::no_room_for_results(*reply));
                   const auto kept = std::make_shared<base::Result<node::ExecuteReply>>(std::move(reply));
                   router_.run(call->context.sharer, [reply_to, kept](sql::SqlConnections&) { reply_to(*kept); });
                 });
}

void Api::run(const Shared& call) {
  const base::Status taken = streams_.run(call->body.baton, call->context.sharer,
                                          [this, call](sql::SqlSession& session, const std::string& baton) {
                                            return serve(*call, static_cast<Stream&>(session), baton);
                                          });
  if (taken) return;
  if (taken.error().code == base::Code::kNotFound) return send_expired(*call->answer, taken.error());
  send_trouble(*call->answer, taken.error());
}

base::Task Api::serve(Call& call, Stream& stream, const std::string& baton) {
  const std::shared_ptr<Answer> answer = call.answer;
  if (!call.body.baton.empty() && !stream.is_open())
    return [answer] { send_expired(*answer, base::make_error(base::Code::kNotFound, "this stream was closed")); };
  if (!stream.is_open())
    if (const auto opened = stream.open(call.context); !opened)
      return [answer, why = opened.error()] { send_trouble(*answer, why); };
  if (const auto begun = stream.begin_request(call.request.caller); !begun)
    return [answer, why = begun.error()] { send_expired(*answer, why); };
  std::vector<StreamRequest>& requests = call.body.requests;
  if (!call.context.may_write || only_reads(stream, requests)) answer->mark_read_only();
  if (call.action == "v3/cursor") {
    const auto output =
        std::make_shared<SqlOutput>(answer, Layout::kCompact, SqlOutput::Flow::kWaits, "application/x-ndjson");
    output->begin_object().key("baton").text(baton).key("base_url").null().end_object().end_line();
    run_cursor(stream, requests.front().steps, *output);
    return [output] { output->end(); };
  }
  base::JsonText out;
  out.begin_object();
  if (call.action[1] == '1') {  // one request, without a stream for more
    const base::Status ran = run_request(stream, requests.front(), *answer, out);
    stream.close();
    if (!ran) return [answer, why = ran.error()] { send_trouble(*answer, why); };
  } else {
    out.key("results").begin_array();
    for (StreamRequest& request : requests) run_in_pipeline(stream, request, *answer, out);
    if (answer->gone()) stream.close();  // nobody has the baton
    out.end_array().key("baton").text_or_null(stream.is_open() ? baton.c_str() : nullptr).key("base_url").null();
  }
  out.end_object();
  return [answer, body = out.take()]() mutable { answer->send(200, kPlainJson, std::move(body)); };
}

}  // namespace http::hrana
