// See requests.h.
#include "http/hrana/requests.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "exec/json.h"
#include "http/hrana/results.h"

namespace http::hrana {
namespace {

using Kind = StreamRequest::Kind;
using Rows = StatementResult::Rows;

constexpr std::size_t kMuch = std::size_t{4} << 20;  // bytes of an answer

// How a step of a batch went.
enum class Went : std::uint8_t { kSkipped, kWell, kWrong };

bool holds(const Condition& condition, const std::vector<Went>& steps, const Stream& stream) {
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
      return !stream.in_transaction();
  }
  return false;
}

Rows rows_of(const Statement& statement) { return statement.wants_rows ? Rows::kWanted : Rows::kNotWanted; }

base::Status run_statement(Stream& stream, Statement& statement, const Answer& client, std::string& out) {
  StatementResult result(out, rows_of(statement), client);
  base::Status ran = stream.run(statement, client, result);
  if (!result.too_large().empty())
    return base::make_error(base::Code::kTooLarge, result.too_large() + "; ask for fewer" +
                                                       (ran ? "; the statement itself has done its work" : ""));
  if (ran) result.end(stream.index());
  return ran;
}

// Behind much else, an error has only the beginning of its message.
std::string error_after(const std::string& before, base::Error error) {
  constexpr std::size_t kShort = 160;
  if (before.size() > kMuch) error.message.resize(exec::whole_characters(error.message, kShort).size());
  return error_json(error);
}

void run_batch(Stream& stream, std::vector<Step>& steps, const Answer& client, std::string& out) {
  std::vector<Went> went;
  went.reserve(steps.size());
  std::string errors;
  out += R"("result":{"step_results":[)";
  for (Step& step : steps) {
    if (!went.empty()) {
      out += ',';
      errors += ',';
    }
    const bool runs = !step.condition || holds(*step.condition, went, stream);
    const base::Status ran = runs ? run_statement(stream, step.statement, client, out) : base::ok();
    if (!runs || !ran) out += "null";
    errors += ran ? "null" : error_after(errors, ran.error());
    went.push_back(!runs ? Went::kSkipped : ran ? Went::kWell : Went::kWrong);
  }
  out += R"(],"step_errors":[)" + errors + "]}";
}

void add_name(std::string& out, const char* name) {
  if (name == nullptr)
    out += "null";
  else
    exec::append_text(out, name);
}

void describe(sqlite3_stmt* statement, std::string& out) {
  out += R"("result":{"params":[)";
  const int params = sqlite3_bind_parameter_count(statement);
  for (int i = 1; i <= params; ++i) {
    out += i == 1 ? "{\"name\":" : ",{\"name\":";
    add_name(out, sqlite3_bind_parameter_name(statement, i));
    out += '}';
  }
  out += R"(],"cols":[)";
  const int columns = sqlite3_column_count(statement);
  for (int i = 0; i < columns; ++i) {
    out += i == 0 ? "{\"name\":" : ",{\"name\":";
    add_name(out, sqlite3_column_name(statement, i));
    out += ",\"decltype\":";
    add_name(out, sqlite3_column_decltype(statement, i));
    out += '}';
  }
  const auto boolean = [](bool is) { return is ? "true" : "false"; };
  out += std::string("],\"is_explain\":") + boolean(sqlite3_stmt_isexplain(statement) != 0) +
         ",\"is_readonly\":" + boolean(sqlite3_stmt_readonly(statement) != 0) + "}";
}

}  // namespace

base::Status run_request(Stream& stream, StreamRequest& request, const Answer& client, std::string& out) {
  switch (request.kind) {
    case Kind::kClose:
      stream.close();
      return {};
    case Kind::kExecute: {
      const std::size_t begin = out.size();
      out += "\"result\":";
      base::Status ran = run_statement(stream, request.steps.front().statement, client, out);
      if (!ran) out.resize(begin);
      return ran;
    }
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
      out += std::string("\"is_autocommit\":") + (stream.in_transaction() ? "false" : "true");
      return {};
  }
  return {};
}

void run_in_pipeline(Stream& stream, StreamRequest& request, const Answer& client, std::string& out) {
  const std::size_t begin = out.size();
  out += R"({"type":"ok","response":{"type":")" + std::string(name_of(request.kind)) + "\"";
  const std::size_t members = out.size();
  out += ',';
  const base::Status ran = stream.is_open() ? run_request(stream, request, client, out)
                                            : base::make_error(base::Code::kMisuse, "the stream was closed before");
  if (out.size() == members + 1) out.resize(members);
  if (ran) {
    out += "}}";
    return;
  }
  out.resize(begin);
  out += R"({"type":"error","error":)" + error_after(out, ran.error()) + "}";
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

}  // namespace http::hrana
