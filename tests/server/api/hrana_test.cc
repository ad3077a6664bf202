// The bodies of libSQL's clients, without a node: what is read, and what is refused.
#include <gtest/gtest.h>

#include <string>

#include "server/api/hrana/body.h"
#include "server/api/hrana/results.h"

namespace http::hrana {
namespace {

std::string show(const Condition& condition) {
  constexpr const char* kNames[] = {"ok", "error", "not", "and", "or", "autocommit"};
  std::string out = kNames[static_cast<std::size_t>(condition.kind)];
  if (condition.kind <= Condition::Kind::kError) return out + std::to_string(condition.step);
  out += '(';
  for (const Condition& part : condition.parts) {
    out += show(part);
    out += ' ';
  }
  return out + ')';
}

std::string show(const exec::Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return std::to_string(*integer);
  if (const auto* real = std::get_if<double>(&value)) return std::to_string(*real);
  if (const auto* text = std::get_if<std::string>(&value)) return "'" + *text + "'";
  if (const auto* blob = std::get_if<exec::Blob>(&value)) return "blob " + std::to_string(blob->bytes.size());
  return "null";
}

// The requests as text, or what is wrong.
std::string read(const std::string& json) {
  const auto body = read_body(json);
  if (!body) return body.error().message;
  std::string out = body->baton.empty() ? "" : "(" + body->baton + ") ";
  for (const StreamRequest& request : body->requests) {
    out += name_of(request.kind);
    for (const Step& step : request.steps) {
      const exec::Statement& source = step.statement.source;
      out += step.condition ? " if " + show(*step.condition) + " " : " ";
      out += step.statement.sql_id ? "#" + std::to_string(*step.statement.sql_id) : "";
      out += source.sql + (step.statement.wants_rows ? "" : " without rows");
      for (std::size_t i = 0; i < source.params.size(); ++i) {
        out += source.names.empty() ? " " : " " + source.names[i] + "=";
        out += show(source.params[i]);
      }
    }
    out += "; ";
  }
  return out;
}

std::string value(const std::string& json) {
  const std::string whole = read(R"({"stmt":{"sql":"a","args":[)" + json + "]}}");
  return whole.rfind("execute a ", 0) == 0 ? whole.substr(10, whole.size() - 12) : "refused";
}

TEST(HranaBody, Requests_AreReadInAnyOrderOfTheirMembers) {
  EXPECT_EQ(read(R"({"requests":[{"type":"close"},{"type":"get_autocommit","more":{"a":[1,{"sql":2}]}}],"baton":"b"})"),
            "(b) close; get_autocommit; ");
  EXPECT_EQ(read(R"({"baton":null,"requests":[{"sql":"a","type":"sequence"},{"type":"describe","sql_id":3,"sql":null},
                     {"type":"store_sql","sql_id":-1,"sql":"c"},{"type":"close_sql","sql_id":4}]})"),
            "sequence a; describe #3; store_sql #-1c; close_sql #4; ");
  EXPECT_EQ(read(R"({"requests":[{"stmt":{"named_args":[{"value":{"type":"null"},"name":"x"}],"want_rows":false,
                     "args":[{"value":"7","type":"integer"}],"sql":"a"},"type":"execute"}]})"),
            "execute a without rows =7 x=null; ");
}

TEST(HranaBody, Batches_HaveTheirConditions) {
  EXPECT_EQ(read(R"({"batch":{"steps":[{"stmt":{"sql":"a"}},{"stmt":{"sql":"b"},"condition":{"type":"ok","step":0}},
                     {"condition":{"conds":[{"type":"error","step":1},{"cond":{"type":"is_autocommit"},"type":"not"}],
                      "type":"and"},"stmt":{"sql_id":2}}, {"condition":null,"stmt":{"sql":"c"}}]}})"),
            "batch a if ok0 b if and(error1 not(autocommit() ) ) #2 c; ");
  EXPECT_EQ(read(R"({"requests":[{"type":"batch","batch":{"steps":[]}},{"type":"close"}]})"), "batch; close; ");
}

TEST(HranaBody, Values_KeepTheirTypes) {
  EXPECT_EQ(value(R"({"type":"integer","value":"-9223372036854775808"})"), "-9223372036854775808");
  EXPECT_EQ(value(R"({"type":"float","value":2})"), "2.000000");
  EXPECT_EQ(value(R"({"type":"text","value":""})"), "''");
  EXPECT_EQ(value(R"({"type":"blob","base64":"AP8"})"), "blob 2");
  EXPECT_EQ(value(R"({"type":"blob","base64":"AP8="})"), "blob 2");
  EXPECT_EQ(value(R"({"type":"blob","base64":""})"), "blob 0");
  for (const char* const wrong :
       {R"({"type":"integer","value":"9223372036854775808"})", R"({"type":"integer","value":"1 "})",
        R"({"type":"integer","value":1.5})", R"({"type":"float","value":"1"})", R"({"type":"text","value":1})",
        R"({"type":"blob","value":"AP8"})", R"({"type":"blob","base64":"A"})", R"({"type":"date","value":"1"})",
        R"({"value":"1"})", "1", "null", "[]"})
    EXPECT_EQ(value(wrong), "refused") << wrong;
}

TEST(HranaBody, Mistakes_AreNamed) {
  for (const char* const body : {"", "{", "{} x", "{\"requests\":[\"\xff\"]}"})
    EXPECT_EQ(read(body).rfind("invalid JSON body", 0), 0u) << body << ": " << read(body);
  EXPECT_NE(read("{}").find("no \"requests\""), std::string::npos);
  EXPECT_EQ(read(R"({"requests":[{"type":"close"},{"type":"dance"}]})"),
            "requests[1]: the type \"dance\" is not what Hrana has there (\"type\")");
  const std::string stmt = R"("stmt":{"sql":"a"})";
  for (const std::string& body :
       {std::string("[]"), std::string("null"), std::string("1"), std::string(R"({"baton":1})"),
        std::string(R"({"requests":{}})"), std::string(R"({"requests":[{}]})"), std::string(R"({"requests":[null]})"),
        std::string(R"({"requests":[{"type":"execute"}]})"),
        std::string(R"({"requests":[{"type":"execute","stmt":1}]})"),
        std::string(R"({"requests":[{"type":"store_sql","sql":"a"}]})"), std::string(R"({"stmt":{}})"),
        std::string(R"({"stmt":{"sql":"a","sql_id":1}})"), std::string(R"({"stmt":{"sql_id":4294967296}})"),
        std::string(R"({"batch":{"steps":[{}]}})"),
        R"({"batch":{"steps":[{"condition":{"type":"ok","step":0},)" + stmt + "}]}}",
        R"({"batch":{"steps":[{"condition":{"type":"ok"},)" + stmt + "}]}}",
        R"({"batch":{"steps":[{"condition":{"type":"not"},)" + stmt + "}]}}"})
    EXPECT_NE(read(body).find("is not what Hrana has there"), std::string::npos) << body << ": " << read(body);
  std::string deep = R"({"batch":{"steps":[{"condition":)";
  for (int i = 0; i < 100; ++i) deep += R"({"type":"not","cond":)";
  EXPECT_NE(read(deep).find("so deep"), std::string::npos);
}

TEST(HranaResults, Errors_HaveTheNameOfSqlitesCode) {
  base::Error error = base::make_error(base::Code::kSql, "why \"it\"");
  error.sqlite_code = SQLITE_CONSTRAINT | 8 << 8;
  EXPECT_EQ(error_json(error), R"({"message":"why \"it\"","code":"SQLITE_CONSTRAINT"})");
  EXPECT_NE(error_json(base::make_error(base::Code::kLeaseLost, "x")).find("\"SQLITE_BUSY\""), std::string::npos);
}

}  // namespace
}  // namespace http::hrana
