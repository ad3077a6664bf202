// See sql_api.h. A request goes through these steps:
//   take     on the server's loop: parameters; a large body is parsed by a reader thread
//   execute  encodes the statements and gives them to the router (server/api/sql/sql_router.h); the answer comes on the node's loop
//   vacuum   instead, for a VACUUM alone: a reader thread runs it on a connection that may write (exec/vacuum.h)
//   query    waits until this node is as fresh as wanted, without a thread; then a reader thread runs the statements
//   either   /db/request: a reader thread looks whether all statements only read
#include "server/api/rqlite/sql_api.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/os/posix_env.h"
#include "base/release.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/submit.h"
#include "exec/vacuum.h"
#include "server/api/rqlite/sql_body.h"
#include "server/api/rqlite/sql_results.h"
#include "server/api/sql/sql_meter.h"
#include "server/api/sql/sql_output.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"

namespace http {
namespace {

constexpr std::size_t kParsedOnLoop = 16 << 10;   // bytes of JSON: some ten microseconds
constexpr std::size_t kWrittenOnLoop = 64 << 10;  // bytes of results
constexpr std::size_t kCopiesOfReply = 2;         // as it came, and decoded
constexpr base::Micros kTimeoutMax = base::Micros{24} * 3600 * base::kSecond;

Layout layout_of(const SqlOptions& options) {
  if (options.answer_format == Format::kMessagePack) return Layout::kMessagePack;
  return options.pretty ? Layout::kPretty : Layout::kCompact;
}

// What all statements of a write may take together; 0: what the leader says.
base::Micros time_for_all(const SqlOptions& options, base::Micros standard) {
  const base::Micros wanted = std::min(options.db_timeout > 0 ? options.db_timeout : options.timeout, kTimeoutMax);
  return options.time_max == 0 ? wanted : std::min(options.time_max, wanted > 0 ? wanted : standard);
}

// A text may be a script.
std::size_t count_of(const std::vector<exec::Statement>& statements) {
  std::size_t count = 0;
  for (const exec::Statement& statement : statements) count += exec::count_statements(statement.sql);
  return count;
}

Refusal too_many_reads() {
  return {503, "too many reads wait on this node; ask another one, or try again later", {{"Retry-After", "1"}}};
}

// Larger than those before, also after a restart of the node.
std::uint64_t next_sequence(base::Micros wall_clock) {
  static std::atomic<std::uint64_t> last{0};
  std::uint64_t before = last.load();
  std::uint64_t next = 0;
  do next = std::max(before + 1, static_cast<std::uint64_t>(wall_clock));
  while (!last.compare_exchange_weak(before, next));
  return next;
}

// Surely not applied, and another node may do better: clients then try that one.
bool other_node_may_help(base::Code code) {
  return code == base::Code::kNoQuorum || code == base::Code::kWaitingForNodes || code == base::Code::kStopped;
}

class Summary final : public exec::ResultSink {
 public:
  bool has_failed = false;
  std::size_t names_in_rows = 0;  // bytes, if each row has the names of its columns
  void columns(const std::vector<exec::Column>& columns) override {
    names_ = 0;
    for (const exec::Column& column : columns) names_ += column.name.size();
  }
  bool row(const std::vector<exec::Cell>&) override {
    names_in_rows += names_;
    return true;
  }
  void done(const exec::Done&) override {}
  void failed(const std::string&) override { has_failed = true; }

 private:
  std::size_t names_ = 0;
};

}  // namespace

void SqlApi::add_routes(Routes& routes) {
  const auto add = [&](const std::string& method, const std::string& name, Step then) {
    const Handler handler = [this, then](Request request, std::shared_ptr<Answer> answer) {
      take(std::move(request), std::move(answer), then);
    };
    routes.add(method, "/db/" + name, handler, Access::kAsks);
  };
  add("POST", "execute", &SqlApi::execute);
  add("POST", "request", &SqlApi::either);
  add("POST", "query", &SqlApi::query);
  add("GET", "query", &SqlApi::query);
  // "/db/<name>/execute" and so on, and "/db/execute/".
  for (const std::string method : {"GET", "POST"}) {
    const Routes::Take handler = [this, method](Request& request, const std::shared_ptr<Answer>& answer) {
      const bool bare =
          request.path == "/db/execute/" || request.path == "/db/query/" || request.path == "/db/request/";
      const std::string path = bare ? request.path.substr(0, request.path.size() - 1) : request.path;
      const std::string action = path.substr(path.rfind('/') + 1);
      const auto slashes = std::count(request.path.begin(), request.path.end(), '/');
      const Step then = action == "query"     ? &SqlApi::query
                        : method == "GET"     ? nullptr
                        : action == "execute" ? &SqlApi::execute
                        : action == "request" ? &SqlApi::either
                                              : nullptr;
      if (slashes != 3 || then == nullptr) return false;
      request.path = path;
      take(std::move(request), answer, then);
      return true;
    };
    routes.add_in_front(method, "/db/*", handler);
  }
  for (const char* const path : {"/db/execute", "/db/request", "/db/query", "/db/*"}) routes.allow_large_body(path);
}

void SqlApi::take(Request request, std::shared_ptr<Answer> answer, Step then) {
  const auto call = std::make_shared<Call>();
  call->began = node_.now();
  auto options = sql_options(request, node_.config());
  if (!options) return send_error(*answer, 400, options.error().message);
  call->options = std::move(*options);
  call->options.time_max = base::Micros{request.caller->limits().time_ms} * base::kMillisecond;
  call->options.user = request.caller->user().name;
  call->options.own_database = request.caller->confined();
  call->database = call->options.database.empty() ? node_.config().filename_db : call->options.database;
  call->only_errors = call->options.queue && then == &SqlApi::execute;
  call->request = std::move(request);
  call->answer = std::move(answer);
  if (then != &SqlApi::execute && readers_.full(call->request.caller->sharer()))
    return send_refusal(*call->answer, too_many_reads());
  if (call->request.body.size() <= kParsedOnLoop) return parse(call, then);
  on_reader(call, [this, call, then](SqlConnections&) { parse(call, then); });
}

void SqlApi::parse(const Shared& call, Step then) {
  auto statements = statements_of(call->request, format_of_body(call->request));
  if (!statements) return send_error(*call->answer, 400, statements.error().message);
  std::size_t parsed = 0;
  for (const exec::Statement& statement : *statements) parsed += parsed_size(statement);
  if (!call->answer->hold(parsed)) return send_error(*call->answer, no_room_for_request());
  call->statements = std::move(*statements);
  base::release(call->request.body);
  (this->*then)(call);
}

void SqlApi::on_reader(const Shared& call, SqlReaders::Work work) {
  if (!readers_.run(std::move(work), call->request.caller->sharer())) send_error(*call->answer, 503, kStopping);
}

void SqlApi::execute(const Shared& call) {
  const SqlOptions& options = call->options;
  if (const auto refusal = admit(call->request, Permission::kExecute, call->database, count_of(call->statements)))
    return send_refusal(*call->answer, *refusal);
  if (call->statements.empty()) return answer_write(call, node::ExecuteReply{}, SqlOutput::Flow::kNever);
  const auto reads = [](const exec::Statement& each) { return exec::surely_reads(each.sql, exec::CommitIs::kRead); };
  if (std::all_of(call->statements.begin(), call->statements.end(), reads)) call->answer->mark_read_only();
  exec::Request request;
  request.kind = options.transaction ? exec::RequestKind::kAll : exec::RequestKind::kEach;
  request.foreign_keys = options.foreign_keys ? 1 : 0;
  request.own_database = options.own_database;
  request.column_names = options.column_names;
  const auto once = once_of(call->request);
  if (!once) return send_error(*call->answer, once.error());
  request.once = *once;
  request.timeout_ms = static_cast<std::uint32_t>(
      time_for_all(options, node_.config().statement_timeout_ms * base::kMillisecond) / base::kMillisecond);
  request.statements = std::move(call->statements);
  call->statements.resize(request.statements.size());  // their number is still needed
  const base::Micros timeout =
      options.timeout > 0 ? options.timeout : wait_for_write(call->request, request, node_.commit_timeout());
  const base::Micros deadline = node_.now() + std::min(timeout, kTimeoutMax);
  if (exec::is_vacuum(request)) return vacuum(call, deadline);
  const bool refers = exec::has_references(request.statements);
  SqlRouter::Sender sender{vfs::this_process(options.user), 0, call->answer, call->request.caller->sharer()};
  router_.submit(std::move(sender), options.database, exec::encode(request), deadline,
                 [this, call, refers](base::Result<node::ExecuteReply> reply) {
                   if (!reply && refers) reply = exec::explain_refused_references(reply.error());
                   if (is_short(*call, reply)) return answer_write(call, reply, SqlOutput::Flow::kNever);
                   if (reply && !call->answer->hold(kCopiesOfReply * reply->body.size()))
                     reply = exec::no_room_for_results(*reply);
                   const auto kept = std::make_shared<base::Result<node::ExecuteReply>>(std::move(reply));
                   // When the node is stopping, the client hears that the outcome is not known (~Answer).
                   readers_.run(
                       [this, call, kept](SqlConnections&) { answer_write(call, *kept, SqlOutput::Flow::kWaits); },
                       call->request.caller->sharer());
                 });
}

void SqlApi::vacuum(const Shared& call, base::Micros deadline) {
  if (readers_.full(call->request.caller->sharer())) return send_refusal(*call->answer, too_many_reads());
  const auto run = [this, call](SqlConnections& connections) {
    exec::ResultWriter results(kWrittenOnLoop);
    const base::Status ran = connections.vacuum(call->database, call->options, *call->answer, results);
    if (!ran) return answer_write(call, ran.error(), SqlOutput::Flow::kWaits);
    node::ExecuteReply reply;
    reply.body = exec::encode(exec::Answer{.json = results.take()});
    answer_write(call, reply, SqlOutput::Flow::kWaits);
  };
  router_.submit({vfs::this_process(call->options.user)}, call->database, exec::encode(exec::vacuum_probe()), deadline,
                 [this, call, run](const base::Result<node::ExecuteReply>& reply) {
                   reply ? on_reader(call, run) : answer_write(call, reply, SqlOutput::Flow::kNever);
                 });
}

// Whether its JSON may be made on the loop of the node. An error is repeated for each statement, and with `associative` the names for each row.
bool SqlApi::is_short(const Call& call, const base::Result<node::ExecuteReply>& reply) {
  constexpr std::size_t kErrorMore = 100;  // bytes around its message
  if (!reply) return call.statements.size() * (reply.error().message.size() + kErrorMore) <= kWrittenOnLoop;
  if (reply->body.size() > kWrittenOnLoop) return false;
  if (!call.options.associative) return true;
  Summary summary;
  const auto answer = exec::decode_answer(reply->body);
  return !answer || !exec::read_results(answer->json, summary) || summary.names_in_rows <= kWrittenOnLoop;
}

void SqlApi::answer_write(const Shared& call, const base::Result<node::ExecuteReply>& reply, SqlOutput::Flow flow) {
  base::Status status = reply ? base::ok() : base::Status(reply.error());
  exec::Answer answer;
  if (reply && !reply->body.empty()) {
    auto decoded = exec::decode_answer(reply->body);
    if (decoded) answer = std::move(*decoded);
    if (!decoded) status = decoded.error();
    if (decoded && answer.json.empty())
      status = exec::without_results(exec::RequestKind::kEach, answer, exec::why_lost(reply->rows_lost));
  }
  if (!status && other_node_may_help(status.error().code))
    return send_error(*call->answer, 503, base::to_string(status.error()));
  SqlOutput output(call->answer, layout_of(call->options), flow);
  Summary summary;
  if (call->only_errors && status && exec::read_results(answer.json, summary) && !summary.has_failed)
    answer.json.clear();
  SqlResults results(output, call->options);
  SqlMeter meter(results, output, *call->request.caller, call->database, SqlMeter::Work::kWrites);
  if (status) status = exec::read_results(answer.json, meter);
  // Every client looks for errors in the results, not all of them beside these.
  if (!status)
    for (std::size_t i = 0; i < call->statements.size(); ++i) results.failed(base::to_string(status.error()));
  results.end(reply && reply->committed.index.value != 0 ? reply->committed.index : node_.applied(),
              node_.now() - call->began, call->options.queue ? next_sequence(base::posix_env().wall_clock()) : 0);
}

void SqlApi::query(const Shared& call) {
  // Drivers send every PRAGMA here, but this one needs a connection that can write.
  const std::string_view alone = call->statements.size() == 1 ? std::string_view(call->statements.front().sql) : "";
  if (exec::is_optimize(alone) && exec::count_statements(alone) == 1 &&
      call->request.caller->may(Permission::kExecute, call->database))
    return execute(call);
  if (const auto refusal = admit(call->request, Permission::kQuery, call->database, count_of(call->statements)))
    return send_refusal(*call->answer, *refusal);
  call->answer->mark_read_only();
  if (!call->options.level.is_local() || node_.database_id(call->database)) return read_when_known(call);
  // SELECT 1 and the tables about the node need no database, and so no quorum.
  on_reader(call, [this, call](SqlConnections& connections) {
    const auto reads_schema = [](const exec::Statement& each) { return exec::may_read_schema(each.sql); };
    const auto empty = connections.open(call->options.database);
    const bool needs_none = empty && std::none_of(call->statements.begin(), call->statements.end(), reads_schema) &&
                            (*empty)->only_reads(call->statements, call->options, *call->answer);
    needs_none ? read(call, connections) : read_when_known(call);
  });
}

void SqlApi::read_when_known(const Shared& call) {
  const base::Micros timeout = call->options.timeout > 0 ? call->options.timeout : node_.commit_timeout();
  const auto run = [this, call](const base::Status& fresh) {
    if (fresh) return on_reader(call, [this, call](SqlConnections& connections) { read(call, connections); });
    const char* const advice = call->options.level.is_local() ? "" : "; with level=none this node shows what it has";
    send_error(*call->answer, 503, base::to_string(fresh.error()) + advice);
  };
  exec::when_known(node_, call->database, call->options.level, node_.now() + std::min(timeout, kTimeoutMax), run);
}

void SqlApi::read(const Shared& call, SqlConnections& connections) {
  const base::Index index = node_.applied();
  SqlOutput output(call->answer, layout_of(call->options), SqlOutput::Flow::kWaits);
  const auto connection = connections.open(call->options.database);
  if (!connection && other_node_may_help(connection.error().code))
    return send_error(*call->answer, 503, base::to_string(connection.error()));
  SqlResults results(output, call->options);
  SqlMeter meter(results, output, *call->request.caller, call->database, SqlMeter::Work::kReads);
  if (connection)
    (*connection)->read(call->statements, call->options, output, meter);
  else
    for (std::size_t i = 0; i < call->statements.size(); ++i) results.failed(base::to_string(connection.error()));
  connections.tidy();
  results.end(index, node_.now() - call->began);
}

void SqlApi::either(const Shared& call) {
  // A text that surely writes needs no look at the database.
  if (call->statements.empty() || exec::surely_writes(call->statements.front().sql)) return execute(call);
  if (exec::has_references(call->statements)) return execute(call);
  // Nothing is compiled for who may do neither: query() refuses it.
  const Caller& caller = *call->request.caller;
  if (!caller.may(Permission::kQuery, call->database) && !caller.may(Permission::kExecute, call->database))
    return query(call);
  on_reader(call, [this, call](SqlConnections& connections) {
    const auto connection = connections.open(call->options.database);
    // What cannot be compiled here may need a table that this node does not have yet: the leader knows.
    if (connection && (*connection)->only_reads(call->statements, call->options, *call->answer)) return query(call);
    if (!call->answer->gone()) execute(call);  // else it may have heard that nothing is applied
  });
}

}  // namespace http
