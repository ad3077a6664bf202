// The parts of the SQL API that need no node: bodies, parameters, times, and the JSON of results.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "base/text/base64.h"
#include "base/text/json.h"
#include "node/config/config.h"
#include "server/api/rqlite/sql_body.h"
#include "server/api/rqlite/sql_results.h"
#include "server/api/rqlite/sql_time.h"
#include "server/api/sql/sql_options.h"
#include "server/http/auth/caller.h"

namespace http {
namespace {

// The statements as text, or what is wrong.
std::string read(const std::string& body) {
  const auto statements = statements_in(body);
  if (!statements) return statements.error().message;
  std::string out;
  for (const exec::Statement& statement : *statements) {
    out += statement.sql;
    for (std::size_t i = 0; i < statement.params.size(); ++i) {
      out += i < statement.names.size() ? " " + statement.names[i] + "=" : " ";
      const exec::Value& value = statement.params[i];
      if (const auto* integer = std::get_if<std::int64_t>(&value)) out += std::to_string(*integer);
      if (const auto* real = std::get_if<double>(&value)) out += std::to_string(*real);
      if (const auto* text = std::get_if<std::string>(&value)) out += "'" + *text + "'";
      if (const auto* blob = std::get_if<exec::Blob>(&value)) out += "blob " + std::to_string(blob->bytes.size());
      if (base::is_null(value)) out += "null";
    }
    out += ";";
  }
  return out;
}

TEST(SqlBody, Statements_HaveTheirValues) {
  EXPECT_EQ(read(R"(["a", ["b"], " ; ", ["c", 1, -2, 1.5, "x", true, null, [0, 255], []]])"),
            "a;b;c 1 -2 1.500000 'x' 1 null blob 2 blob 0;");
  EXPECT_EQ(read(R"([["a", 1, {"x": 2, "y": [3]}, 4]])"), "a =1 x=2 y=blob 1 =4;");
  EXPECT_EQ(read("[]"), "");
  EXPECT_EQ(read("[[\"a\", 9223372036854775807, 9223372036854775808]]"),
            "a 9223372036854775807 9223372036854775808.000000;");
}

TEST(SqlBody, Mistakes_AreNamed) {
  for (const char* const body : {"", "[", "[\"a\"", "[\"a\"] x", "[\"\xff\"]"})
    EXPECT_EQ(read(body).rfind("invalid JSON body", 0), 0u) << body << ": " << read(body);
  for (const char* const body : {"1", "\"a\"", "{", "{}", "[\"a\", 1]", "[\"a\", {}]", "[\"a\", []]", "[\"a\", [1]]",
                                 "[\"a\", [[]]]", "[\"a\", [\"b\", [256]]]", "[\"a\", [\"b\", [\"x\"]]]",
                                 "[\"a\", [\"b\", {\"x\": {}}]]", "[\"a\", [\"b\", [[1]]]]"})
    EXPECT_NE(read(body).find("expected is"), std::string::npos) << body << ": " << read(body);
}

TEST(MediaType, Accept_ChoosesByWeight) {
  const auto is_msgpack = [](const char* accept) {
    Request request;
    request.headers["accept"] = accept;
    return format_of_answer(request) == Format::kMessagePack;
  };
  for (const char* const accept :
       {"application/msgpack", "*/*, Application/X-Msgpack", "application/json;q=0.5, application/vnd.msgpack; q=0.6"})
    EXPECT_TRUE(is_msgpack(accept)) << accept;
  for (const char* const accept :
       {"", "*/*", "application/msgpack;q=0", "application/json, application/msgpack;q=0.9", ",;q="})
    EXPECT_FALSE(is_msgpack(accept)) << accept;
}

TEST(SqlOptions, Levels_SayHowFresh) {
  const auto level = [](std::map<std::string, std::string> query, bool learner = false) {
    Request request;
    request.path_part = "app.db";
    request.caller = std::make_shared<Caller>(User(), nullptr, nullptr);
    node::Config config;
    config.learner_only = learner;
    request.query = std::move(query);
    const auto options = sql_options(request, config);
    EXPECT_TRUE(options);
    EXPECT_EQ(options->database, "app.db");
    return vfs::to_string(options->level);
  };
  EXPECT_EQ(level({}), "linearizable");
  EXPECT_EQ(level({{"level", "strong"}}), "linearizable");
  EXPECT_EQ(level({{"level", "current"}}), "current");
  EXPECT_EQ(level({{"level", "none"}}), "local");
  EXPECT_EQ(level({{"level", "none"}, {"freshness", "2s"}}), "bounded:2000");
  EXPECT_EQ(level({{"level", "auto"}}), "linearizable");
  EXPECT_EQ(level({{"level", "auto"}}, true), "local");
}

TEST(SqlTime, Texts_BecomeRfc3339) {
  for (const auto& [text, time] :
       std::map<std::string, std::string>{{"2024-02-29", "2024-02-29T00:00:00Z"},
                                          {"2024-05-01 10:00", "2024-05-01T10:00:00Z"},
                                          {"2024-05-01T10:00:59Z", "2024-05-01T10:00:59Z"},
                                          {"2024-05-01 10:00:01.250", "2024-05-01T10:00:01.25Z"},
                                          {"2024-05-01 10:00:01.000+02:00", "2024-05-01T10:00:01+02:00"}})
    EXPECT_EQ(as_time(text), time);
  for (const char* const text : {"", "now", "2023-02-29", "2024-13-01", "2024-05-01 24:00", "2024-05-01 10",
                                 "2024-05-01 10:00:01.", "2024-05-01x"})
    EXPECT_EQ(as_time(text), "") << text;
  EXPECT_EQ(as_time(std::int64_t{1714557601}), "2024-05-01T10:00:01Z");
  EXPECT_EQ(as_time(std::int64_t{1714557601250}), "2024-05-01T10:00:01.25Z");
  EXPECT_EQ(as_time(std::int64_t{-1}), "1969-12-31T23:59:59Z");
  EXPECT_EQ(as_time(INT64_MAX), "");
}

// Keeps what it is given.
class Kept final : public Answer {
 public:
  explicit Kept(std::string& body) : body_(body) {}
  void begin(int, const std::map<std::string, std::string>&) override {}
  bool write(std::string_view part) override {
    body_ += part;
    return true;
  }
  void end() override {}
  void send(int, std::string_view, std::string body) override { body_ += body; }
  void send_with(int, std::map<std::string, std::string>, std::string body) override { body_ += body; }
  void upgrade(const std::string&, std::shared_ptr<Upgraded>) override {}
  [[nodiscard]] bool gone() const override { return false; }

 private:
  std::string& body_;
};

TEST(SqlOutput, LongValues_AreTheSameInPiecesAsWhole) {
  std::string value;
  for (int i = 0; i < 20000; ++i) value += "\xf0\x9f\x98\x80\"\xc3\xa9\xe2\x82\xac\x80";
  for (std::size_t skipped = 0; skipped < 11; ++skipped) {  // a piece ends at each byte of these characters
    const std::string_view text = std::string_view(value).substr(skipped);
    std::string body;
    SqlOutput output(std::make_shared<Kept>(body), Layout::kCompact, SqlOutput::Flow::kWaits);
    output.text(text);
    EXPECT_FALSE(body.empty());
    output.base64(text);
    output.end();
    EXPECT_TRUE(body == base::json_string(text) + ",\"" + base::base64(base::view_of(text)) + '"') << skipped;
  }
}

TEST(SqlResults, Pretty_ChangesOnlyTheSpaceBetween) {
  const auto written = [](Layout layout) {
    std::string body;
    SqlOutput output(std::make_shared<Kept>(body), layout, SqlOutput::Flow::kWaits);
    SqlOptions options;
    options.associative = true;
    SqlResults results(output, options);
    results.done({});
    results.columns({{"a\"{", "boolean"}, {"b", ""}});
    for (int i = 0; i < 3000; ++i)
      results.row({{.type = SQLITE_INTEGER, .integer = i}, {.type = SQLITE_TEXT, .text = "[\\\", {: \xc3\xa9"}});
    results.failed("why");
    results.end(base::Index(), 0);
    return body;
  };
  const std::string compact = written(Layout::kCompact);
  EXPECT_EQ(compact.substr(0, 86),
            R"({"results":[{"rows":null},{"types":{"a\"{":"boolean","b":"text"},"rows":[{"a\"{":false)");
  EXPECT_EQ(compact.substr(compact.size() - 18), R"(}],"error":"why"}]})" + 1);
  std::string squeezed;
  bool in_text = false;
  const std::string pretty = written(Layout::kPretty);
  for (std::size_t i = 0; i < pretty.size(); ++i) {
    if (in_text && pretty[i] == '\\')
      squeezed += pretty[i++];
    else if (pretty[i] == '"')
      in_text = !in_text;
    if (in_text || (pretty[i] != ' ' && pretty[i] != '\n')) squeezed += pretty[i];
  }
  EXPECT_EQ(squeezed, compact);
}

}  // namespace
}  // namespace http
