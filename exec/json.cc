// See json.h.
#include "exec/json.h"

#include <nlohmann/json.hpp>

#include "base/text/base64.h"
#include "base/text/json.h"
#include "exec/rows.h"

namespace exec {
namespace {

using base::Json;

base::Error argument(const std::string& text) { return base::make_error(base::Code::kArgument, text); }

base::Result<Value> value_of(const Json& json, const std::string& where) {
  if (json.is_null()) return Value(std::monostate{});
  if (json.is_boolean()) return Value(std::int64_t{json.get<bool>() ? 1 : 0});
  if (json.is_number_unsigned() && json.get<std::uint64_t>() > 0x7fffffffffffffffULL)
    return argument(where + ": " + base::dump_json(json) + " does not fit a 64-bit integer");
  if (json.is_number_integer()) return Value(json.get<std::int64_t>());
  if (json.is_number()) return Value(json.get<double>());
  if (json.is_string()) return Value(json.get<std::string>());
  for (const std::string tag : {"$blob", "$text"}) {
    if (!json.is_object() || json.size() != 1 || !json.contains(tag) || !json[tag].is_string()) continue;
    base::Bytes bytes;
    if (!base::decode_base64(json[tag].get<std::string>(), bytes))
      return argument(std::string(where).append(": \"").append(tag).append("\" is not base64"));
    return tag == "$text" ? Value(std::string(base::text_of(bytes))) : Value(Blob{std::move(bytes)});
  }
  return argument(where + ": expected null, a number, a string, true, false or {\"$blob\":\"base64\"}");
}

bool is_reference(const Json& json) { return json.contains("statement") || json.contains("column"); }

base::Result<Reference> reference_of(const Json& json, std::size_t parameter, const std::string& where) {
  const auto field = [&json](const char* name) -> Value {
    const auto found = json.find(name);
    if (found != json.end() && found->is_number_integer()) return found->get<std::int64_t>();
    if (found != json.end() && found->is_string()) return found->get<std::string>();
    return {};
  };
  auto reference = make_reference(parameter, field("statement"), field("column"));
  if (reference && json.size() == 2) return std::move(*reference);
  return argument(
      where + R"(: expected is a reference, {"statement": index, "column": index or "name"}; indexes count from 0)");
}

base::Status add_parameter(Statement& statement, const Json& json, const std::string& where) {
  if (is_reference(json)) {
    HQL_ASSIGN(reference, reference_of(json, statement.params.size(), where));
    statement.references.push_back(std::move(reference));
    statement.params.emplace_back();
    return {};
  }
  HQL_ASSIGN(value, value_of(json, where));
  statement.params.push_back(std::move(value));
  return {};
}

}  // namespace

void write_row(base::JsonWriter& out, sqlite3_stmt* statement) {
  out.begin_object();
  for (int i = 0, count = sqlite3_column_count(statement); i < count; ++i) {
    const char* const name = sqlite3_column_name(statement, i);
    out.key(name != nullptr ? name : "");
    const Cell cell = cell_at(statement, i);
    if (cell.type == SQLITE_NULL) out.null();
    if (cell.type == SQLITE_INTEGER) out.number(cell.integer);
    if (cell.type == SQLITE_FLOAT) out.value(cell.real);
    if (cell.type == SQLITE_TEXT) out.exact_text(cell.text);
    if (cell.type == SQLITE_BLOB) out.blob(cell.text);
  }
  out.end_object();
}

base::Result<std::vector<Statement>> statements_of_json(const std::string& text) {
  HQL_ASSIGN(json, base::read_json(text, "hql_txn(): argument 1 (statements)"));
  if (!json.is_array() || json.empty())
    return argument("expected a JSON array of statements, [[\"INSERT ...\", param, ...], ...], got " +
                    text.substr(0, 60));
  std::vector<Statement> statements;
  for (std::size_t i = 0; i < json.size(); ++i) {
    const std::string where = "statement [" + std::to_string(i) + "]";
    const Json& item = json[i];
    Statement statement;
    if (item.is_string()) {
      statement.sql = item.get<std::string>();
    } else if (item.is_array() && !item.empty() && item[0].is_string()) {
      statement.sql = item[0].get<std::string>();
      for (std::size_t p = 1; p < item.size(); ++p)
        HQL_TRY(add_parameter(statement, item[p], where + " parameter " + std::to_string(p)));
    } else {
      return argument(where + ": expected \"sql\" or [\"sql\", param, ...]");
    }
    statements.push_back(std::move(statement));
  }
  return statements;
}

base::Result<std::vector<Value>> parameters_of_json(const std::string& text, const std::string& what) {
  HQL_ASSIGN(json, base::read_json(text, what));
  if (!json.is_array())
    return argument(what + ": \"" + std::string(base::whole_characters(text, 200)) +
                    "\" is no JSON array, such as '[7, \"text\"]'");
  std::vector<Value> parameters;
  for (const Json& item : json) {
    HQL_ASSIGN(value, value_of(item, "statement [0] parameter " + std::to_string(parameters.size() + 1)));
    parameters.push_back(std::move(value));
  }
  return parameters;
}

}  // namespace exec
