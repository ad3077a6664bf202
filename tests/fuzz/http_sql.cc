// Fuzz target: bodies of the SQL API (server/api/rqlite/sql_body.h). What is read, written as JSON or MessagePack and read again is the same,
// and limits are kept.
//
// input: the body, which is read in both formats
#include <cmath>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/text/msgpack_writer.h"
#include "server/api/rqlite/sql_body.h"
#include "tests/fuzz/fuzz.h"

namespace {

std::string quoted(const std::string& text) { return nlohmann::json(text).dump(); }

std::string write(const exec::Value& value) {
  std::string out;
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return std::to_string(*integer);
  if (const auto* text = std::get_if<std::string>(&value)) out = quoted(*text);
  if (const auto* blob = std::get_if<exec::Blob>(&value)) {
    for (const std::byte byte : blob->bytes)
      out += (out.empty() ? "" : ",") + std::to_string(std::to_integer<int>(byte));
    return "[" + out + "]";
  }
  if (const auto* real = std::get_if<double>(&value)) {
    if (std::isinf(*real)) return *real < 0 ? "-1e999" : "1e999";
    char number[40];
    std::snprintf(number, sizeof number, "%.17g", *real);
    out = number;
    return out.find_first_of(".e") == std::string::npos ? out + ".0" : out;
  }
  return out.empty() ? "null" : out;
}

std::string write(const std::vector<exec::Statement>& statements) {
  std::string out;
  for (const exec::Statement& statement : statements) {
    out += out.empty() ? "[" : ",[";
    out += quoted(statement.sql);
    for (std::size_t i = 0; i < statement.params.size(); ++i) {
      const bool named = i < statement.names.size() && !statement.names[i].empty();
      out += ",";
      if (named) {
        out += "{";
        out += quoted(statement.names[i]);
        out += ":";
      }
      out += write(statement.params[i]);
      if (named) out += "}";
    }
    out += "]";
  }
  return "[" + out + "]";
}

std::string pack(const std::vector<exec::Statement>& statements) {
  base::MsgpackWriter out;
  out.begin_array();
  for (const exec::Statement& statement : statements) {
    out.begin_array().text(statement.sql);
    for (std::size_t i = 0; i < statement.params.size(); ++i) {
      if (i < statement.names.size() && !statement.names[i].empty())
        out.begin_object().key(statement.names[i]).value(statement.params[i]).end_object();
      else
        out.value(statement.params[i]);
    }
    out.end_array();
  }
  out.end_array();
  return out.take();
}

void check_msgpack(const std::string& body) {
  const auto statements = http::statements_in(body, http::Format::kMessagePack);
  if (!statements) return FUZZ_REQUIRE(!statements.error().message.empty());
  fuzz::accepted();
  const std::string packed = pack(*statements);
  const auto again = http::statements_in(packed, http::Format::kMessagePack);
  FUZZ_REQUIRE_OK(again);
  FUZZ_REQUIRE(pack(*again) == packed);
}

}  // namespace

void fuzz::run(base::ByteView input) {
  check_msgpack(std::string(base::text_of(input)));
  const auto statements = http::statements_in(std::string(base::text_of(input)));
  if (!statements) return FUZZ_REQUIRE(!statements.error().message.empty());
  fuzz::accepted();
  const std::string written = write(*statements);
  const auto again = http::statements_in(written);
  FUZZ_REQUIRE_OK(again);
  FUZZ_REQUIRE(write(*again) == written);
  for (const exec::Statement& statement : *statements) {
    FUZZ_REQUIRE(statement.params.size() <= exec::kParameterCountMax);
    FUZZ_REQUIRE(statement.names.empty() || statement.names.size() == statement.params.size());
    for (const exec::Reference& reference : statement.references)
      FUZZ_REQUIRE(reference.parameter < statement.params.size() &&
                   base::is_null(statement.params[reference.parameter]));
    FUZZ_CANARY(statement.params.size() == 3);
  }
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto text = [](std::string_view json) { return base::copy_of(base::view_of(json)); };
  return {
      {"valid-texts", text(R"(["DELETE FROM t", "SELECT 1"])")},
      {"valid-values", text(R"j([["INSERT INTO t VALUES (?, ?)", 1, -2.5e3, "x \u00e9", null, true, [0, 255]]])j")},
      {"valid-names", text(R"([["SELECT :a, ?2", {"a": 1, "b": [7]}, 2]])")},
      {"valid-references", text(R"(["a", ["b", {"v": {"statement": 0, "column": "id"}}]])")},
      {"valid-msgpack", text(pack({{"SELECT ?, ?, ?, ?", {std::int64_t{-300}, 2.5, "\xff", exec::Blob{{std::byte{1}}}}},
                                   {"SELECT :a", {exec::Value()}, {"a"}}}))},
      {"msgpack-too-long", text("\xdd\xff\xff\xff\xff")},
      {"too-large", text("[[\"a\", 18446744073709551616]]")}};
}
