// Fuzz target: the SQL tokenizer (exec/sandbox/sql_outline.h). A leading comment changes no answer, and transaction control is
// found in the first statement and behind another one. The up part of a migration keeps its lines, and has nothing of a down part.
//
// input: SQL text
#include <algorithm>
#include <string>

#include "exec/migrations/up_part.h"
#include "exec/sandbox/sql_outline.h"
#include "tests/fuzz/fuzz.h"

namespace {

void check_up_part(const std::string& sql) {
  for (const std::string& script : {sql, "-- +goose Up\n-- +goose ENVSUB ON\n" + sql, "-- migrate:up " + sql})
    if (const auto up = exec::up_part_of(script))
      FUZZ_REQUIRE(std::count(up->sql.begin(), up->sql.end(), '\n') == std::count(script.begin(), script.end(), '\n'));
  const auto plain = exec::up_part_of(sql);
  const auto down = exec::up_part_of("-- +migrate Down\n" + sql);
  if (sql.find("--") != std::string::npos) return;
  FUZZ_REQUIRE(plain && plain->sql == sql);
  FUZZ_REQUIRE(down && exec::is_blank(down->sql));
}

}  // namespace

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
    FUZZ_REQUIRE(exec::effect_of(commented) == exec::effect_of(sql));
    FUZZ_REQUIRE(exec::is_optimize(commented) == exec::is_optimize(sql));
    FUZZ_REQUIRE(exec::lookup_in_index(commented) == exec::lookup_in_index(sql));
    FUZZ_REQUIRE(exec::count_statements(commented) == exec::count_statements(sql));
  }
  FUZZ_REQUIRE(exec::has_transaction_control("SELECT ';';" + sql) == control);
  FUZZ_REQUIRE(control || verb != exec::Verb::kRollback);
  FUZZ_REQUIRE(exec::effect_of(sql) >= exec::SqlEffect::kUnknown || exec::verb_of(sql) < exec::Verb::kChangeRows ||
               exec::verb_of(sql) > exec::Verb::kDrop);
  FUZZ_REQUIRE(exec::outline_of(sql, 40).size() <= 40);
  check_up_part(sql);
  FUZZ_CANARY(exec::count_statements(sql) > 3);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  return {{"valid-rollback", base::copy_of(base::view_of("begin; DELETE FROM t; ROLLBACK"))},
          {"valid-quotes", base::copy_of(base::view_of("SELECT 'a;''b', \"c\", [d], `e` /* f */ -- g"))}};
}
