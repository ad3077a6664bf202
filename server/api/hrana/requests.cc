// See requests.h.
#include "server/api/hrana/requests.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include "exec/rows.h"
#include "exec/sandbox/sql_outline.h"
#include "server/api/hrana/results.h"

namespace http::hrana {
namespace {

using Kind = StreamRequest::Kind;
using Rows = StatementResult::Rows;

constexpr std::size_t kMuch = std::size_t{4} << 20;  // bytes of an answer

// How a step of a batch went.
enum class Went : std::uint8_t { kSkipped, kWell, kWrong };

bool holds(const Condition& condition, const std::vector<Went>& steps, Stream& stream) {
  const auto part_holds = [&](const Condition& part) { return holds(part, steps, stream); };
  const std::vector<Condition>& parts = condition.parts;
  switch (condition.kind) {
    case Condition::Kind::kOk:
      return steps[condition.step] == Went::kWell;
    case Condition::Kind::kError:
      return steps[condition.step] == Went::kWrong;
    case Condition::Kind::kNot:
      return !part_holds(parts.front());
    case Condition::Kind::kAnd:
      return std::all_of(parts.begin(), parts.end(), part_holds);
    case Condition::Kind::kOr:
      return std::any_of(parts.begin(), parts.end(), part_holds);
    case Condition::Kind::kAutocommit:
      return stream.tell_autocommit();
  }
  return false;
}

Rows rows_of(const Statement& statement) { return statement.wants_rows ? Rows::kWanted : Rows::kNotWanted; }

base::Status run_statement(Stream& stream, Statement& statement, const Answer& client, base::JsonText& out) {
  StatementResult result(out, rows_of(statement), client);
  base::Status ran = stream.run(statement, client, result);
  if (!result.too_large().empty())
    return base::make_error(base::Code::kTooLarge, result.too_large() + "; ask for fewer" +
                                                       (ran ? "; the statement itself has done its work" : ""));
  if (ran) result.end(stream.index());
  return ran;
}

// Behind much else, an error has only the beginning of its message.
std::string error_after(const base::JsonText& before, base::Error error) {
  constexpr std::size_t kShort = 160;
  if (before.size() > kMuch) error.message.resize(base::whole_characters(error.message, kShort).size());
  return error_json(error);
}

void run_batch(Stream& stream, std::vector<Step>& steps, const Answer& client, base::JsonText& out) {
  std::vector<Went> went;
  went.reserve(steps.size());
  base::JsonText errors;
  errors.begin_array();
  out.key("result").begin_object().key("step_results").begin_array();
  for (Step& step : steps) {
    const bool runs = !step.condition || holds(*step.condition, went, stream);
    const base::Status ran = runs ? run_statement(stream, step.statement, client, out) : base::ok();
    if (!runs || !ran) out.null();
    ran ? errors.null() : errors.raw(error_after(errors, ran.error()));
    went.push_back(!runs ? Went::kSkipped : ran ? Went::kWell : Went::kWrong);
  }
  errors.end_array();
  out.end_array().key("step_errors").raw(errors.take()).end_object();
}

void describe(sqlite3_stmt* statement, base::JsonText& out) {
  out.key("result").begin_object().key("params").begin_array();
  for (int i = 1; i <= sqlite3_bind_parameter_count(statement); ++i)
    out.begin_object().key("name").text_or_null(sqlite3_bind_parameter_name(statement, i)).end_object();
  out.end_array().key("cols").begin_array();
  for (int i = 0; i < sqlite3_column_count(statement); ++i) {
    out.begin_object().key("name").text_or_null(sqlite3_column_name(statement, i));
    out.key("decltype").text_or_null(exec::declared_type_of(statement, i)).end_object();
  }
  out.end_array().key("is_explain").boolean(sqlite3_stmt_isexplain(statement) != 0);
  out.key("is_readonly").boolean(sqlite3_stmt_readonly(statement) != 0).end_object();
}

}  // namespace

base::Status run_request(Stream& stream, StreamRequest& request, const Answer& client, base::JsonText& out) {
  switch (request.kind) {
    case Kind::kClose:
      stream.close();
      return {};
    case Kind::kExecute:
      out.key("result");
      return run_statement(stream, request.steps.front().statement, client, out);
    case Kind::kBatch:
      run_batch(stream, request.steps, client, out);
      return {};
    case Kind::kSequence:
      return stream.run_script(request.steps.front().statement, client);
    case Kind::kDescribe: {
      if (out.size() > kMuch)
        return base::make_error(base::Code::kTooLarge,
                                "the answer is long already; send \"describe\" in a request of its own");
      HQL_ASSIGN(compiled, stream.compile(request.steps.front().statement, client));
      describe(compiled.get(), out);
      return {};
    }
    case Kind::kStoreSql:
      return stream.store(request.steps.front().statement);
    case Kind::kCloseSql:
      stream.forget(*request.steps.front().statement.sql_id);
      return {};
    case Kind::kGetAutocommit:
      out.key("is_autocommit").boolean(stream.tell_autocommit());
      return {};
  }
  return {};
}

void run_in_pipeline(Stream& stream, StreamRequest& request, const Answer& client, base::JsonText& out) {
  const std::size_t begin = out.size();
  out.begin_object().key("type").text("ok").key("response").begin_object().key("type").text(name_of(request.kind));
  const base::Status ran = stream.is_open() ? run_request(stream, request, client, out)
                                            : base::make_error(base::Code::kMisuse, "the stream was closed before");
  if (ran) {
    out.end_object().end_object();
    return;
  }
  out.rewind(begin);
  const std::string error = error_after(out, ran.error());
  out.begin_object().key("type").text("error").key("error").raw(error).end_object();
}

void run_cursor(Stream& stream, std::vector<Step>& steps, SqlOutput& output) {
  std::vector<Went> went;
  went.reserve(steps.size());
  for (Step& step : steps) {
    if (output.gone()) return;
    const bool runs = !step.condition || holds(*step.condition, went, stream);
    base::Status ran;
    if (runs) {
      CursorEntries entries(output, went.size(), rows_of(step.statement));
      ran = stream.run(step.statement, output.answer(), entries);
      if (!ran) entries.error(ran.error());
    }
    went.push_back(!runs ? Went::kSkipped : ran ? Went::kWell : Went::kWrong);
  }
}

bool only_reads(const Stream& stream, const std::vector<StreamRequest>& requests) {
  const auto harmless = stream.in_transaction() ? exec::SqlEffect::kReads : exec::SqlEffect::kCommits;
  std::set<std::int32_t> seen;  // many steps may name one long text
  for (const StreamRequest& request : requests) {
    if (request.kind == Kind::kCloseSql || request.kind == Kind::kDescribe) continue;
    for (const Step& step : request.steps) {
      const Statement& statement = step.statement;
      if (exec::effect_of(statement.source.sql) > harmless) return false;  // also the text of store_sql
      if (!statement.sql_id || !seen.insert(*statement.sql_id).second) continue;
      if (const auto stored = stream.sql_of(statement); stored && exec::effect_of(**stored) > harmless) return false;
    }
  }
  return true;
}

}  // namespace http::hrana
