// Golden bytes of requests and answers, as they are forwarded to the leader, kept for repeats and sent over the local socket.
#include "tests/base/golden.h"

#include <gtest/gtest.h>

#include "exec/request.h"
#include "exec/results.h"

namespace exec {
namespace {

using testing_base::check_golden;
using testing_base::Damage;
using testing_base::expect_damage;
using testing_base::reencoded;

TEST(Golden, Request_IsVersion1) {
  Request request;
  request.kind = RequestKind::kTransaction;
  request.timeout_ms = 1234;
  request.foreign_keys = 1;
  request.statements.push_back(
      {"INSERT INTO t VALUES (?,?,?,?,?)",
       {std::monostate{}, std::int64_t{-7}, 1.5, std::string("a\0b", 3), Blob{{std::byte{0}, std::byte{255}}}}});
  request.statements.push_back({"DELETE FROM t", {}});
  expect_damage(check_golden("request_v1", encode(request)), Damage::kNoticed, reencoded(decode_request));
}

TEST(Golden, FencedRequest_IsVersion1) {
  Request request;
  request.statements.push_back({"DELETE FROM t", {}});
  request.fences = {{"job", 17}};
  expect_damage(check_golden("request_fenced_v1", encode(request)), Damage::kNoticed, reencoded(decode_request));
}

TEST(Golden, RequestWithTwoFences_IsVersion1) {
  Request request;
  request.statements.push_back({"DELETE FROM t", {}});
  request.fences = {{"job", 17}, {"cron", 5}};
  expect_damage(check_golden("request_two_fences_v1", encode(request)), Damage::kNoticed, reencoded(decode_request));
}

TEST(Golden, NamedRequest_IsVersion1) {
  Request request;
  request.kind = RequestKind::kEach;
  request.statements.push_back({"INSERT INTO t VALUES (:a, ?2)", {std::int64_t{1}, std::int64_t{2}}, {"a", ""}});
  request.statements.push_back({"DELETE FROM t WHERE id = ?", {std::int64_t{3}}});
  expect_damage(check_golden("request_named_v1", encode(request)), Damage::kNoticed, reencoded(decode_request));
}

TEST(Golden, RequestWithReferences_IsVersion1) {
  Request request;
  request.kind = RequestKind::kTransaction;
  request.statements.push_back({"SELECT 7 AS id", {}});
  request.statements.push_back({"SELECT ?, ?", {Value(), Value()}, {}, {{0, 0, "id"}, {1, 0, std::size_t{0}}}});
  expect_damage(check_golden("request_references_v1", encode(request)), Damage::kNoticed, reencoded(decode_request));
}

TEST(Golden, Results_AreVersion1) {
  ResultWriter writer(1000);
  writer.done({.rows_changed = 1, .last_rowid = 300, .time = 17});
  writer.columns({{"id", "integer"}, {"x", ""}});
  writer.row({{.type = SQLITE_INTEGER, .integer = -7}, {.type = SQLITE_FLOAT, .real = 1.5}});
  writer.row({{.type = SQLITE_TEXT, .text = "a"}, {.type = SQLITE_BLOB, .text = "b"}});
  writer.row({{}, {}});
  writer.done({});
  writer.columns({{"gone", ""}});
  writer.failed("why");
  const std::string bytes = writer.take();
  check_golden("results_v1", base::copy_of(base::view_of(bytes)));
  ResultWriter again(1000);
  ASSERT_TRUE(read_results(bytes, again));
  EXPECT_EQ(again.take(), bytes);
  for (std::size_t size = 1; size < bytes.size(); ++size) {
    ResultWriter part(1000);
    if (read_results(std::string_view(bytes).substr(0, size), part)) {
      EXPECT_EQ(part.take(), bytes.substr(0, size));
    }
  }
}

TEST(Golden, Answer_IsVersion1) {
  const base::Bytes bytes = check_golden("answer_v1", encode(Answer{2, std::int64_t{1} << 40, R"([{"id":1}])"}));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_answer));
  base::Bytes longer = bytes;
  longer.push_back(std::byte{0});
  EXPECT_FALSE(decode_answer(longer));
}

}  // namespace
}  // namespace exec
