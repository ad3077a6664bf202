// See api.h. A request goes through these steps:
//   begin    on the server's loop: the database and how fresh reads are; a large body is parsed by another thread
//   execute  when it is one write: the leader runs it, and that is all
//   look     waits, without a thread, until this node knows a database that another one has just created
//   serve    on the thread of the stream
#include "server/api/hrana/api.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/release.h"
#include "exec/submit.h"
#include "pages/tx.h"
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

constexpr std::string_view kActions[] = {"v1/execute", "v1/batch", "v2/pipeline", "v3/pipeline", "v3/cursor"};
constexpr std::string_view kVersions[] = {"v2", "v3"};

template <std::size_t Count>
bool is_in(const std::string_view (&names)[Count], std::string_view name) {
  return std::find(std::begin(names), std::end(names), name) != std::end(names);
}

void send_trouble(Answer& answer, const base::Error& error) {
  answer.send(status_of(error), kPlainJson, error_json(error));
}

// A client that sees this code begins a new stream.
void send_expired(Answer& answer, const base::Error& error) {
  answer.send(410, kPlainJson, error_json(error, "STREAM_EXPIRED"));
}

void say_version(const std::string& action, Answer& answer) {
  if (is_in(kVersions, action)) return answer.send(200, "text/plain", "Hrana over HTTP, JSON\n");
  send_trouble(answer, base::make_error(base::Code::kNotFound,
                                        "Protobuf is not supported: use /v3/pipeline and /v3/cursor, which take JSON"));
}

// "/db/app.db/v3/pipeline": the database, and "v3/pipeline". A client may write one slash too many.
std::pair<std::string, std::string> split(const std::string& path) {
  std::vector<std::string> parts;
  for (std::size_t at = 0; at < path.size();) {
    const std::size_t end = std::min(path.find('/', at), path.size());
    if (end > at) parts.push_back(path.substr(at, end - at));
    at = end + 1;
  }
  if (parts.size() < 3 || parts.size() > 4) return {};
  return {parts[1], parts.size() == 3 ? parts[2] : parts[2] + "/" + parts[3]};
}

// The name of a level has whole milliseconds.
std::string level_of(const SqlOptions& options) {
  const bool is_tiny =
      options.level.kind == vfs::ReadLevel::Kind::kBounded && options.level.age_max < base::kMillisecond;
  return vfs::to_string(is_tiny ? vfs::kLinearizable : options.level);
}

std::size_t size_in_memory(const Body& body) {
  std::size_t size = 0;
  for (const StreamRequest& request : body.requests)
    for (const Step& step : request.steps) size += sizeof step + parsed_size(step.statement.source);
  return size;
}

}  // namespace

void Api::add_routes(Routes& routes) {
  for (const std::string_view action : kActions)
    routes.add(
        "POST", "/" + std::string(action),
        [this, name = std::string(action)](Request request, std::shared_ptr<Answer> answer) {
          begin(std::move(request), std::move(answer), name);
        },
        Access::kAsks);
  for (const char* const method : {"GET", "POST"})
    routes.add_in_front(method, "/db/*", [this](Request& request, const std::shared_ptr<Answer>& answer) {
      return take(request, answer);
    });
  // Clients ask for the version before they log in.
  for (const std::string name : {"v2", "v3", "v3-protobuf"})
    routes.add(
        "GET", "/" + name,
        [name](const Request&, const std::shared_ptr<Answer>& answer) { say_version(name, *answer); }, Access::kPublic);
  routes.add(
      "POST", "/v3-protobuf/*", [](const Request&, const std::shared_ptr<Answer>& answer) { say_version("", *answer); },
      Access::kAsks);
  routes.allow_large_body("/v3-protobuf/*");
  for (const std::string_view action : kActions) routes.allow_large_body("/" + std::string(action));
}

bool Api::take(Request& request, const std::shared_ptr<Answer>& answer) {
  auto [database, action] = split(request.path);
  if (request.method == "GET" && (is_in(kVersions, action) || action == "v3-protobuf")) {
    say_version(action, *answer);
    return true;
  }
  if (request.method != "POST" || !is_in(kActions, action)) return false;
  request.query.emplace("db", database);
  begin(std::move(request), answer, action);
  return true;
}

void Api::begin(Request request, std::shared_ptr<Answer> answer, const std::string& action) {
  const auto options = sql_options(request, node_.config().learner_only);
  if (!options) return send_trouble(*answer, options.error());
  const auto call = std::make_shared<Call>();
  call->action = action;
  call->answer = std::move(answer);
  call->wishes.database = options->database.empty() ? node_.config().filename_db : options->database;
  call->wishes.level = level_of(*options);
  call->wishes.time_max = options->db_timeout;
  if (options->timeout > 0) call->wishes.timeout = options->timeout;
  call->json = std::move(request.body);
  call->request = std::move(request);
  if (call->json.size() <= kParsedOnLoop) return parse(call);
  if (!readers_.run([this, call](SqlConnections&) { parse(call); }, call->request.caller->sharer()))
    send_trouble(*call->answer, node_is_stopping());
}

// Who may only read gets a stream that only reads.
std::optional<Refusal> Api::may_run(Call& call) {
  std::size_t statements = 0;
  for (const StreamRequest& request : call.body.requests) statements += request.steps.size();
  if (auto refusal = admit(call.request, Permission::kQuery, call.wishes.database, statements)) return refusal;
  const Caller& caller = *call.request.caller;
  if (const base::Micros most = base::Micros{caller.limits().time_ms} * base::kMillisecond; most != 0)
    call.wishes.time_max = call.wishes.time_max == 0 ? most : std::min(call.wishes.time_max, most);
  return std::nullopt;
}

void Api::parse(const Shared& call) {
  auto body = read_body(call->json);
  base::release(call->json);
  if (!body) return send_trouble(*call->answer, body.error());
  if (!call->answer->hold(size_in_memory(*body))) return send_trouble(*call->answer, no_room_for_request());
  call->body = std::move(*body);
  if (const auto refusal = may_run(*call)) return send_refusal(*call->answer, *refusal);
  const Caller& caller = *call->request.caller;
  const bool may_write = caller.may(Permission::kExecute, call->wishes.database);
  call->wishes.user = caller.user().name;
  call->wishes.may_write = may_write;
  call->wishes.creates = may_write && call->wishes.database == node_.config().filename_db;
  const bool is_one =
      call->body.requests.size() == 1 && call->body.requests.front().kind == StreamRequest::Kind::kBatch;
  if (call->action == "v3/cursor" && !is_one)
    return send_trouble(*call->answer, base::make_error(base::Code::kArgument, "a cursor is for one \"batch\""));
  if (Statement* const write = single_write(call->body); write != nullptr && call->action != "v3/cursor") {
    const bool ends = call->body.requests.size() > 1 || call->action == "v1/execute";
    // A stream counts the rows, and says why somebody may not write.
    const bool is_free = may_write && caller.limits().rows == 0 && caller.limits().bytes == 0;
    if (ends && is_free) return execute(call, *write);
  }
  if (call->request.headers.count("idempotency-key") != 0)
    return send_trouble(*call->answer,
                        base::make_error(base::Code::kArgument,
                                         "Idempotency-Key cannot be kept for a request that needs a stream; nothing "
                                         "was applied; send it to /db/execute, or without the header"));
  if (call->wishes.creates || node_.database_id(call->wishes.database)) return run(call);
  look_for_database(call);
}

// A stream takes a database for empty when this node does not know it. But it may be on its way from a backup, or another node may have
// created it a moment ago.
void Api::look_for_database(const Shared& call) {
  if (const auto valid = pages::valid_database_name(call->wishes.database); !valid)
    return send_trouble(*call->answer, valid.error());
  const base::Micros deadline = node_.now() + call->wishes.timeout.value_or(node_.commit_timeout());
  exec::when_known(node_, call->wishes.database, {}, deadline, [this, call](const base::Status& known) {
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
  request.own_database = call->request.caller->confined();
  request.timeout_ms = static_cast<std::uint32_t>(call->wishes.time_max / base::kMillisecond);
  request.statements.push_back(std::move(write.source));
  const auto reply_to = [call, &write](const base::Result<node::ExecuteReply>& reply) {
    const base::Result<std::string> result = result_of(write, reply, *call->answer);
    if (call->action != "v1/execute") return call->answer->send(200, kPlainJson, results_of(call->body, result));
    if (!result) return send_trouble(*call->answer, result.error());
    call->answer->send(200, kPlainJson, "{\"result\":" + *result + "}");
  };
  const base::Micros timeout = call->wishes.timeout.value_or(
      wait_for_write(call->request, request, std::max(node_.commit_timeout(), kWriterPatience)));
  exec::submit(node_, scratch_, vfs::this_process(call->request.caller->user().name), call->wishes.database,
               exec::encode(request), node_.now() + timeout,
               [this, call, reply_to](base::Result<node::ExecuteReply> reply) {
                 if (!reply || reply->body.size() <= kWrittenOnLoop) return reply_to(reply);
                 if (!call->answer->hold(reply->body.size())) return reply_to(exec::no_room_for_results(*reply));
                 const auto kept = std::make_shared<base::Result<node::ExecuteReply>>(std::move(reply));
                 readers_.run([reply_to, kept](SqlConnections&) { reply_to(*kept); }, call->request.caller->sharer());
               });
}

void Api::run(const Shared& call) {
  const base::Status taken = streams_.run(call->body.baton, call->request.caller->sharer(),
                                          [this, call](SqlSession& session, const std::string& baton) {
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
    if (const auto opened = stream.open(call.wishes); !opened)
      return [answer, why = opened.error()] { send_trouble(*answer, why); };
  if (const auto begun = stream.begin_request(call.request.caller); !begun)
    return [answer, why = begun.error()] { send_expired(*answer, why); };
  std::vector<StreamRequest>& requests = call.body.requests;
  if (!call.wishes.may_write || only_reads(stream, requests)) answer->mark_read_only();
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
