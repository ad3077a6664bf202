// See json.h.
#include "exec/json.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "base/json.h"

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
  if (json.is_object() && json.size() == 1 && json.contains("$blob") && json["$blob"].is_string()) {
    base::Bytes bytes;
    if (!base::decode_base64(json["$blob"].get<std::string>(), bytes))
      return argument(where + ": \"$blob\" is not base64");
    return Value(Blob{std::move(bytes)});
  }
  return argument(where + ": expected null, a number, a string, true, false or {\"$blob\":\"base64\"}");
}

}  // namespace

void append_text(std::string& out, std::string_view text) {
  // Text that needs no escape, as nearly all is, is taken as it is.
  const bool plain = std::none_of(text.begin(), text.end(), [](char letter) {
    const auto code = static_cast<unsigned char>(letter);
    return code < 0x20 || code >= 0x7f || letter == '"' || letter == '\\';
  });
  if (plain) {
    out += '"';
    out += text;
    out += '"';
    return;
  }
  out += base::json_string(text);
}

std::string_view whole_characters(std::string_view text, std::size_t size_max) {
  if (text.size() <= size_max) return text;
  for (std::size_t end = size_max; end + 4 > size_max; --end)
    if ((static_cast<unsigned char>(text[end]) & 0xc0) != 0x80) return text.substr(0, end);
  return text.substr(0, size_max);  // no UTF-8
}

void append_value(std::string& out, const Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) {
    out += std::to_string(*integer);
  } else if (const auto* real = std::get_if<double>(&value); real != nullptr && std::isfinite(*real)) {
    out += base::json_number(*real);
  } else if (const auto* text = std::get_if<std::string>(&value)) {
    append_text(out, *text);
  } else if (const auto* blob = std::get_if<Blob>(&value)) {
    out += "{\"$blob\":\"" + base::base64(blob->bytes) + "\"}";
  } else {
    out += "null";
  }
}

void append_row(std::string& out, sqlite3_stmt* statement) {
  out += '{';
  const int count = sqlite3_column_count(statement);
  for (int i = 0; i < count; ++i) {
    if (i > 0) out += ',';
    const char* name = sqlite3_column_name(statement, i);
    append_text(out, name != nullptr ? name : "");
    out += ':';
    switch (sqlite3_column_type(statement, i)) {
      case SQLITE_INTEGER:
        out += std::to_string(sqlite3_column_int64(statement, i));
        break;
      case SQLITE_FLOAT:
        out += base::json_number(sqlite3_column_double(statement, i));
        break;
      case SQLITE_TEXT: {
        const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(statement, i));
        append_text(out, {text, static_cast<std::size_t>(sqlite3_column_bytes(statement, i))});
        break;
      }
      case SQLITE_BLOB: {
        const auto* data = static_cast<const std::byte*>(sqlite3_column_blob(statement, i));
        const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement, i));
        out += "{\"$blob\":\"" + base::base64({data, size}) + "\"}";
        break;
      }
      default:
        out += "null";
    }
  }
  out += '}';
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
      for (std::size_t p = 1; p < item.size(); ++p) {
        HQL_ASSIGN(value, value_of(item[p], where + " parameter " + std::to_string(p)));
        statement.params.push_back(std::move(value));
      }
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
    return argument(what + ": \"" + std::string(whole_characters(text, 200)) +
                    "\" is no JSON array, such as '[7, \"text\"]'");
  std::vector<Value> parameters;
  for (const Json& item : json) {
    HQL_ASSIGN(value, value_of(item, "statement [0] parameter " + std::to_string(parameters.size() + 1)));
    parameters.push_back(std::move(value));
  }
  return parameters;
}

}  // namespace exec
