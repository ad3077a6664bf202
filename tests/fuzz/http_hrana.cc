// Fuzz target: bodies of libSQL's clients (server/api/hrana/body.h). What is read, written as JSON and read again is the same, and limits are kept.
//
// input: each byte stands for a part of a body (kParts). Nearly all other texts would be mistakes of JSON, and say nothing about our reader.
#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/text/base64.h"
#include "server/api/hrana/body.h"
#include "tests/fuzz/fuzz.h"

namespace {

using Json = nlohmann::json;
using http::hrana::Condition;
using Kind = http::hrana::StreamRequest::Kind;

constexpr const char* kParts[] = {R"("baton":"b")",
                                  R"("requests":[)",
                                  R"({"type":"close"})",
                                  R"({"type":"get_autocommit"})",
                                  R"({"type":"sequence","sql":"a"})",
                                  R"({"type":"describe","sql_id":1})",
                                  R"({"type":"store_sql","sql_id":1,"sql":"a"})",
                                  R"({"type":"close_sql","sql_id":1})",
                                  R"({"type":"execute","stmt":{"sql":"a")",
                                  R"({"type":"batch","batch":{"steps":[)",
                                  R"({"stmt":{"sql":"a"})",
                                  R"({"stmt":{"sql_id":1)",
                                  R"("want_rows":false)",
                                  R"("args":[)",
                                  R"("named_args":[)",
                                  R"({"name":"n","value":{"type":"text","value":"x"}})",
                                  R"({"type":"integer","value":"1"})",
                                  R"({"type":"float","value":1.5})",
                                  R"({"type":"blob","base64":"AP8"})",
                                  R"("condition":{"type":"ok","step":0})",
                                  R"("condition":{"type":"not","cond":{)",
                                  R"("condition":{"type":"or","conds":[)",
                                  R"({"type":"error","step":0})",
                                  R"("type":"is_autocommit")",
                                  R"("more":{"a":[null]})",
                                  R"({"type":"integer","value":"9223372036854775808"})",
                                  R"({"type":"blob","base64":"A"})",
                                  R"("sql_id":4294967296)",
                                  R"("type":"close")",
                                  R"("stmt":{)",
                                  R"("batch":{"steps":[)",
                                  R"("sql":"\u0000")",
                                  "null",
                                  "{",
                                  "}",
                                  "]"};

// Commas between the parts and brackets at the end come by themselves.
std::string body_of(base::ByteView input) {
  std::string out;
  std::string open;  // what still has to be closed
  const auto add = [&](std::string_view part) {
    const bool begins = part.front() == '{' || part.front() == '"';
    if (begins && !out.empty() && std::string_view("}]\"0123456789e").find(out.back()) != std::string_view::npos)
      out += ',';
    out += part;
    for (const char letter : part) {
      if (letter == '{') open += '}';
      if (letter == '[') open += ']';
      if ((letter == '}' || letter == ']') && !open.empty()) open.pop_back();
    }
  };
  add("{");
  for (const std::byte byte : input) add(kParts[std::to_integer<std::size_t>(byte) % std::size(kParts)]);
  return out + std::string(open.rbegin(), open.rend());
}

Json write(const exec::Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value))
    return {{"type", "integer"}, {"value", std::to_string(*integer)}};
  if (const auto* real = std::get_if<double>(&value)) return {{"type", "float"}, {"value", *real}};
  if (const auto* text = std::get_if<std::string>(&value)) return {{"type", "text"}, {"value", *text}};
  if (const auto* blob = std::get_if<exec::Blob>(&value))
    return {{"type", "blob"}, {"base64", base::base64(blob->bytes)}};
  return {{"type", "null"}};
}

Json write(const Condition& condition, std::size_t step) {
  constexpr const char* kNames[] = {"ok", "error", "not", "and", "or", "is_autocommit"};
  Json out = {{"type", kNames[static_cast<std::size_t>(condition.kind)]}};
  Json parts = Json::array();
  for (const Condition& part : condition.parts) parts.push_back(write(part, step));
  if (condition.kind <= Condition::Kind::kError) {
    FUZZ_REQUIRE(condition.step < step);
    out["step"] = condition.step;
  }
  if (condition.kind == Condition::Kind::kNot) {
    FUZZ_REQUIRE(parts.size() == 1);
    out["cond"] = parts.front();
  } else {
    out["conds"] = parts;
  }
  return out;
}

Json write(const http::hrana::Statement& statement) {
  const exec::Statement& source = statement.source;
  FUZZ_REQUIRE(source.params.size() <= exec::kParameterCountMax);
  FUZZ_REQUIRE(source.names.empty() || source.names.size() == source.params.size());
  FUZZ_CANARY(source.params.size() == 3);
  Json out = {{"want_rows", statement.wants_rows}, {"args", Json::array()}, {"named_args", Json::array()}};
  if (statement.sql_id) out["sql_id"] = *statement.sql_id;
  if (!statement.sql_id || !source.sql.empty()) out["sql"] = source.sql;
  for (std::size_t i = 0; i < source.params.size(); ++i) {
    if (i < source.names.size() && !source.names[i].empty())
      out["named_args"].push_back({{"name", source.names[i]}, {"value", write(source.params[i])}});
    else
      out["args"].push_back(write(source.params[i]));
  }
  return out;
}

std::string write(const http::hrana::Body& body) {
  Json requests = Json::array();
  for (const auto& request : body.requests) {
    Json out = {{"type", http::hrana::name_of(request.kind)}};
    if (request.kind == Kind::kBatch) {
      Json steps = Json::array();
      for (const auto& step : request.steps) {
        Json written = {{"stmt", write(step.statement)}};
        if (step.condition) written["condition"] = write(*step.condition, steps.size());
        steps.push_back(written);
      }
      out["batch"] = {{"steps", steps}};
    } else if (request.kind == Kind::kExecute) {
      out["stmt"] = write(request.steps.front().statement);
    } else if (!request.steps.empty()) {
      const Json statement = write(request.steps.front().statement);
      for (const auto& [name, value] : statement.items())
        if (name == "sql" || name == "sql_id") out[name] = value;
      if (request.kind == Kind::kStoreSql) out["sql"] = request.steps.front().statement.source.sql;
    }
    requests.push_back(out);
  }
  return Json({{"baton", body.baton}, {"requests", requests}}).dump();
}

}  // namespace

void fuzz::run(base::ByteView input) {
  const auto body = http::hrana::read_body(body_of(input));
  if (!body) return FUZZ_REQUIRE(!body.error().message.empty());
  fuzz::accepted();
  const std::string written = write(*body);
  const auto again = http::hrana::read_body(written);
  FUZZ_REQUIRE_OK(again);
  FUZZ_REQUIRE(write(*again) == written);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto parts = [](std::initializer_list<int> numbers) {
    base::Bytes bytes;
    for (const int number : numbers) bytes.push_back(static_cast<std::byte>(number));
    return bytes;
  };
  return {{"valid-requests", parts({0, 1, 3, 4, 5, 6, 7, 2})},
          {"valid-values", parts({1, 8, 13, 16, 17, 18, 35, 14, 15})},
          {"valid-batch", parts({1, 9, 10, 34, 11, 34, 19, 34, 10, 20, 23})},
          {"not-whole", parts({1, 8, 13, 27})}};
}
