// Fuzz target: the SQL tokenizer (exec/sql_outline.h). A leading comment changes no answer, and transaction control is
// found in the first statement and behind another one.
//
// input: SQL text
#include <string>

#include "exec/sql_outline.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const std::string sql(base::text_of(input));
  const std::string words = exec::first_words(sql, 3);
  const bool control = exec::has_transaction_control(sql);
  if (!words.empty()) accepted();
  for (const char* const comment : {"/* ; BEGIN ' */", "-- ; COMMIT \"\n"}) {
    const std::string commented = comment + sql;
    FUZZ_REQUIRE(exec::first_words(commented, 3) == words);
    FUZZ_REQUIRE(exec::has_transaction_control(commented) == control);
    FUZZ_REQUIRE(exec::count_statements(commented) == exec::count_statements(sql));
  }
  FUZZ_REQUIRE(exec::has_transaction_control("SELECT ';';" + sql) == control);
  FUZZ_REQUIRE(control || exec::first_words(sql, 1) != "ROLLBACK");
  FUZZ_CANARY(exec::count_statements(sql) > 3);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  return {{"valid-rollback", base::copy_of(base::view_of("begin; DELETE FROM t; ROLLBACK"))},
          {"valid-quotes", base::copy_of(base::view_of("SELECT 'a;''b', \"c\", [d], `e` /* f */ -- g"))}};
}
