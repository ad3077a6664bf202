// Fuzz target: requests that are forwarded to the leader and their answers (exec/request.h). One thing has one encoding.
//
// input: choice u8 % 3: 0 request, 1 answer, 2 results | bytes
#include "exec/request.h"
#include "exec/results.h"
#include "tests/fuzz/codec.h"

void fuzz::run(base::ByteView input) {
  Input in(input);
  const int choice = in.u8() % 3;
  if (choice == 2) {
    exec::ResultWriter again(std::size_t{1} << 30);
    if (!exec::read_results(base::text_of(in.rest()), again)) return;
    accepted();
    exec::ResultWriter third(std::size_t{1} << 30);
    const std::string once = again.take();
    FUZZ_REQUIRE(exec::read_results(once, third) && third.take() == once);
    return;
  }
  if (choice == 1) {
    const auto answer =
        check_exact(in.rest(), exec::decode_answer, [](const exec::Answer& it) { return exec::encode(it); });
    FUZZ_REQUIRE(answer || answer.error().code == base::Code::kCorrupt);
    return;
  }
  const base::ByteView bytes = in.rest();
  const std::string first = exec::first_sql(bytes, 8);
  const auto request =
      check_exact(bytes, exec::decode_request, [](const exec::Request& it) { return exec::encode(it); });
  if (!request) {
    FUZZ_REQUIRE(request.error().code == base::Code::kCorrupt || request.error().code == base::Code::kTooLarge);
    return;
  }
  FUZZ_REQUIRE(!request->statements.empty() && request->statements.size() <= exec::kStatementCountMax);
  FUZZ_REQUIRE(first == request->statements.front().sql.substr(0, 8));
  for (const exec::Statement& statement : request->statements)
    FUZZ_REQUIRE(statement.params.size() <= exec::kParameterCountMax);
  FUZZ_REQUIRE(exec::returns_rows(*request) == (request->kind != exec::RequestKind::kExecute));
  FUZZ_CANARY(request->timeout_ms > 1000);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  exec::Request one;
  one.timeout_ms = 1000;
  one.foreign_keys = 1;
  one.statements = {{"INSERT INTO t VALUES (?1, ?2, ?3, ?4, ?5)", {}}};
  one.statements[0].params = {std::monostate{}, std::int64_t{-5}, 1.5, std::string("text"),
                              exec::Blob{base::Bytes(3, std::byte{7})}};
  exec::Request many;
  many.kind = exec::RequestKind::kTransaction;
  many.statements = {{"DELETE FROM t", {}}, {"INSERT INTO t VALUES (?)", {std::int64_t{1}}}};
  exec::Request fenced = one;
  fenced.fences = {{"job", 17}};
  exec::Request named = one;
  named.kind = exec::RequestKind::kEach;
  named.statements[0].names = {"a", "", "b", "c", "d"};
  exec::Request referring = many;
  referring.statements.push_back(
      {"SELECT ?, ?", {exec::Value(), exec::Value()}, {}, {{0, 1, "id"}, {1, 0, std::size_t{2}}}});
  exec::Request once = one;
  once.once = "key";
  once.own_database = true;
  exec::ResultWriter results(1000);
  results.done({.rows_changed = 1, .last_rowid = 300});
  results.columns({{"id", "integer"}});
  results.row({{.type = SQLITE_INTEGER, .integer = 7}});
  results.done({});
  results.failed("why");
  const std::string made = results.take();
  exec::Answer answer;
  answer.rows_changed = 2;
  answer.last_rowid = 9;
  answer.json = "[{\"a\":1}]";
  return {{"valid-execute", chosen(0, exec::encode(one))},
          {"valid-fenced", chosen(0, exec::encode(fenced))},
          {"valid-transaction", chosen(0, exec::encode(many))},
          {"valid-named", chosen(0, exec::encode(named))},
          {"valid-references", chosen(0, exec::encode(referring))},
          {"valid-once", chosen(0, exec::encode(once))},
          {"valid-results", chosen(2, base::copy_of(base::view_of(made)))},
          {"valid-answer", chosen(1, exec::encode(answer))}};
}
