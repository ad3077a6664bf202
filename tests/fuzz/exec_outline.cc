// Fuzz target: the SQL tokenizer (exec/sandbox/sql_outline.h). A leading comment changes no answer, and transaction control is
// found in the first statement and behind another one.
//
// input: SQL text
#include <string>

#include "exec/sandbox/sql_outline.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const std::string sql(base::text_of(input));
  const exec::Verb verb = exec::verb_of(sql);
  const bool control = exec::has_transaction_control(sql);
  if (!exec::is_blank(sql)) accepted();
  for (const char* const comment : {"/* ; BEGIN ' */", "/* a */ -- ; COMMIT \"\n/**/"}) {
    const std::string commented = comment + sql;
    FUZZ_REQUIRE(exec::verb_of(commented) == verb);
    FUZZ_REQUIRE(exec::is_blank(commented) == exec::is_blank(sql));
    FUZZ_REQUIRE(exec::has_transaction_control(commented) == control);
    FUZZ_REQUIRE(exec::may_only_read(commented) == exec::may_only_read(sql));
    FUZZ_REQUIRE(exec::is_optimize(commented) == exec::is_optimize(sql));
    FUZZ_REQUIRE(exec::lookup_in_index(commented) == exec::lookup_in_index(sql));
    FUZZ_REQUIRE(exec::count_statements(commented) == exec::count_statements(sql));
  }
  FUZZ_REQUIRE(exec::has_transaction_control("SELECT ';';" + sql) == control);
  FUZZ_REQUIRE(control || verb != exec::Verb::kRollback);
  FUZZ_REQUIRE(!exec::surely_reads(sql, exec::CommitIs::kRead) || !exec::surely_writes(sql));
  FUZZ_REQUIRE(exec::outline_of(sql, 40).size() <= 40);
  FUZZ_CANARY(exec::count_statements(sql) > 3);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  return {{"valid-rollback", base::copy_of(base::view_of("begin; DELETE FROM t; ROLLBACK"))},
          {"valid-quotes", base::copy_of(base::view_of("SELECT 'a;''b', \"c\", [d], `e` /* f */ -- g"))}};
}
