// See sql_api.h. A request goes through these steps:
//   take     on the server's loop: parameters; a large body is parsed by a reader thread
//   execute  encodes the statements and gives them to the router (server/sql/sql_router.h); the answer comes on the node's loop
//   vacuum   instead, for a VACUUM alone: a reader thread runs it on a connection that may write (exec/vacuum.h)
//   query    waits until this node is as fresh as wanted, without a thread; then a reader thread runs the statements
//   either   /db/request: a reader thread looks whether all statements only read
#include "server/api/rqlite/sql_api.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/os/posix_env.h"
#include "base/release.h"
#include "client/rpc/operations.h"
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
// The statements decide which of them a request needs, and not only its route.
constexpr Permission kToWrite = rpc::operation(rpc::Op::kExecute).permission;
constexpr Permission kToRead = rpc::operation(rpc::Op::kQuery).permission;

Layout layout_of(const SqlOptions& options) {
  if (options.answer_format == Format::kMessagePack) return Layout::kMessagePack;
  return options.pretty ? Layout::kPretty : Layout::kCompact;
}

// What all statements of a write may take together; 0: what the leader says.
base::Micros time_for_all(const SqlOptions& options, base::Micros standard) {
  const base::Micros wanted = options.db_timeout > 0 ? options.db_timeout : options.timeout;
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
  void failed(const std::string&) override { has_failed = true; }

 private:
  std::size_t names_ = 0;
};

}  // namespace

void SqlApi::take(Action action, Request request, SharedAnswer answer) {
  const auto call = std::make_shared<Call>();
  call->began = node_.now();
  auto options = sql_options(request, node_.config());
  if (!options) return send_error(*answer, 400, options.error().message);
  call->options = std::move(*options);
  call->only_errors = call->options.queue && action == Action::kExecute;
  call->request = std::move(request);
  call->answer = std::move(answer);
  if (action != Action::kExecute && router_.full(call->options.sharer))
    return send_refusal(*call->answer, too_many_reads());
  if (call->request.body.size() <= kParsedOnLoop) return parse(call, action);
  router_.run(call->options.sharer, [this, call, action](sql::SqlConnections&) { parse(call, action); });
}

void SqlApi::parse(const Shared& call, Action action) {
  auto statements = statements_of(call->request, format_of_body(call->request));
  if (!statements) return send_error(*call->answer, 400, statements.error().message);
  std::size_t parsed = 0;
  for (const exec::Statement& statement : *statements) parsed += parsed_size(statement);
  if (!call->answer->hold(parsed)) return send_error(*call->answer, no_room_for_request());
  call->statements = std::move(*statements);
  if (Auditor* const auditor = call->request.auditor)
    for (const exec::Statement& statement : call->statements) auditor->look_at_sql(call->request, statement.sql);
  base::release(call->request.body);
  if (action == Action::kEither) return either(call);
  action == Action::kExecute ? execute(call) : query(call);
}

void SqlApi::execute(const Shared& call) {
  const SqlOptions& options = call->options;
  if (const auto refusal = admit(call->request, kToWrite, call->options.database, count_of(call->statements)))
    return send_refusal(*call->answer, *refusal);
  if (call->statements.empty()) return answer_write(call, node::ExecuteReply{}, SqlOutput::Flow::kNever);
  const auto reads = [](const exec::Statement& each) { return exec::effect_of(each.sql) <= exec::SqlEffect::kCommits; };
  if (std::all_of(call->statements.begin(), call->statements.end(), reads)) call->answer->mark_read_only();
  exec::Request request;
  request.kind = options.transaction ? exec::RequestKind::kAll : exec::RequestKind::kEach;
  request.foreign_keys = options.foreign_keys ? 1 : 0;
  request.own_database = options.sees == exec::Sees::kDatabase;
  request.column_names = options.column_names;
  const auto once = once_of(call->request);
  if (!once) return send_error(*call->answer, once.error());
  request.once = *once;
  request.timeout_ms = static_cast<std::uint32_t>(
      time_for_all(options, node_.config().statement_timeout_ms * base::kMillisecond) / base::kMillisecond);
  request.statements = std::move(call->statements);
  call->statements.resize(request.statements.size());  // their number is still needed
  const base::Micros deadline =
      node_.now() + options.timeout_or(wait_for_write(call->request, request, node_.commit_timeout()));
  if (exec::is_vacuum(request)) return vacuum(call, deadline);
  const bool refers = exec::has_references(request.statements);
  sql::SqlRouter::Sender sender{vfs::this_process(options.user), 0, call->answer, call->options.sharer};
  router_.submit(std::move(sender), options.database, exec::encode(request), deadline,
                 [this, call, refers](base::Result<node::ExecuteReply> reply) {
                   if (!reply && refers) reply = exec::explain_refused_references(reply.error());
                   if (is_short(*call, reply)) return answer_write(call, reply, SqlOutput::Flow::kNever);
                   if (reply && !call->answer->hold(kCopiesOfReply * reply->body.size()))
                     reply = exec::no_room_for_results(*reply);
                   const auto kept = std::make_shared<base::Result<node::ExecuteReply>>(std::move(reply));
                   // When the node is stopping, the client hears that the outcome is not known (~Answer).
                   router_.run(call->options.sharer, [this, call, kept](sql::SqlConnections&) {
                     answer_write(call, *kept, SqlOutput::Flow::kWaits);
                   });
                 });
}

void SqlApi::vacuum(const Shared& call, base::Micros deadline) {
  if (router_.full(call->options.sharer)) return send_refusal(*call->answer, too_many_reads());
  const auto run = [this, call](sql::SqlConnections& connections) {
    exec::ResultWriter results(kWrittenOnLoop);
    const base::Status ran = connections.vacuum(call->options, *call->answer, results);
    if (!ran) return answer_write(call, ran.error(), SqlOutput::Flow::kWaits);
    node::ExecuteReply reply;
    reply.body = exec::encode(exec::Answer{.json = results.take()});
    answer_write(call, reply, SqlOutput::Flow::kWaits);
  };
  router_.submit({vfs::this_process(call->options.user)}, call->options.database, exec::encode(exec::vacuum_probe()),
                 deadline, [this, call, run](const base::Result<node::ExecuteReply>& reply) {
                   if (!reply) return answer_write(call, reply, SqlOutput::Flow::kNever);
                   router_.run(call->options.sharer, run);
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
  SqlMeter meter(results, output, *call->request.caller, call->options.database, SqlMeter::Work::kWrites);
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
  const bool may_see_data = !call->request.may_see_no_data;
  if (exec::is_optimize(alone) && exec::count_statements(alone) == 1 && call->options.may_write && may_see_data)
    return execute(call);
  if (const auto refusal = admit(call->request, kToRead, call->options.database, count_of(call->statements)))
    return send_refusal(*call->answer, *refusal);
  call->answer->mark_read_only();
  if (may_see_data && (!call->options.level.is_local() || node_.database_id(call->options.database)))
    return read_when_known(call);
  // SELECT 1 and the tables about the node need no database, and so no quorum.
  router_.run(call->options.sharer, [this, call](sql::SqlConnections& connections) {
    const auto reads_schema = [](const exec::Statement& each) { return exec::may_read_schema(each.sql); };
    const auto empty = connections.open(call->options.database);
    const bool needs_none = empty && std::none_of(call->statements.begin(), call->statements.end(), reads_schema) &&
                            (*empty)->compiles_as_read(call->statements, call->options, *call->answer);
    if (call->request.may_see_no_data && (!needs_none || node_.status().cluster_id != 0))
      return send_error(*call->answer, 503, kWaitsForCluster);
    needs_none ? read(call, connections) : read_when_known(call);
  });
}

void SqlApi::read_when_known(const Shared& call) {
  const auto refuse = [call](const base::Error& why) {
    const char* const advice = call->options.level.is_local() ? "" : "; with level=none this node shows what it has";
    send_error(*call->answer, 503, base::to_string(why) + advice);
  };
  router_.run_fresh(call->options, std::bind_front(&SqlApi::read, this, call), refuse);
}

void SqlApi::read(const Shared& call, sql::SqlConnections& connections) {
  const base::Index index = node_.applied();
  SqlOutput output(call->answer, layout_of(call->options), SqlOutput::Flow::kWaits);
  const auto connection = connections.open(call->options.database);
  if (!connection && other_node_may_help(connection.error().code))
    return send_error(*call->answer, 503, base::to_string(connection.error()));
  SqlResults results(output, call->options);
  SqlMeter meter(results, output, *call->request.caller, call->options.database, SqlMeter::Work::kReads);
  if (connection)
    (*connection)->read(call->statements, call->options, *call->answer, meter);
  else
    for (std::size_t i = 0; i < call->statements.size(); ++i) results.failed(base::to_string(connection.error()));
  results.end(index, node_.now() - call->began);
}

void SqlApi::either(const Shared& call) {
  // A text that surely writes needs no look at the database.
  if (call->statements.empty() || exec::effect_of(call->statements.front().sql) == exec::SqlEffect::kWrites)
    return execute(call);
  if (exec::has_references(call->statements)) return execute(call);
  // Nothing is compiled for who may do neither: query() refuses it.
  if (!call->options.may_write && !call->request.caller->may(kToRead, call->options.database)) return query(call);
  router_.run(call->options.sharer, [this, call](sql::SqlConnections& connections) {
    const auto connection = connections.open(call->options.database);
    // What cannot be compiled here may need a table that this node does not have yet: the leader knows.
    if (connection && (*connection)->compiles_as_read(call->statements, call->options, *call->answer))
      return query(call);
    if (!call->answer->gone()) execute(call);  // else it may have heard that nothing is applied
  });
}

}  // namespace http
