// Fuzz target: ids of hql_cancel(), and rows from other nodes and processes (server/activity/rows.h). A checked row has no control
// character, and a second check changes nothing.
//
// input: an id, or a row as JSON
#include <algorithm>
#include <nlohmann/json.hpp>

#include "server/activity/rows.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const std::string_view text = base::text_of(input);
  if (const auto id = server::parse_activity_id(text)) {
    FUZZ_REQUIRE(id->number <= vfs::kActivityIdMask);
    accepted();
    FUZZ_CANARY(id->number != 0x5f0c2a9e71b4);
  }
  const base::Json row = base::read_json_or_discard(text);
  if (row.is_object()) accepted();
  for (const auto check : {server::checked_activity, server::checked_slow}) {
    const base::Json checked = check(row);
    FUZZ_REQUIRE(check(checked) == checked);
    FUZZ_REQUIRE(base::read_json_or_discard(base::dump_json(checked)).size() == checked.size());
    const std::string sql = server::text_member(checked, "sql");
    FUZZ_REQUIRE(std::none_of(sql.begin(), sql.end(), [](unsigned char letter) { return letter < ' '; }));
  }
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto bytes = [](std::string_view text) {
    const base::ByteView view = base::view_of(text);
    return base::Bytes(view.begin(), view.end());
  };
  return {{"valid-id", bytes("3-5f0c2a9e71b4")},
          {"valid-row", bytes(R"({"node":3,"pid":-1,"age_ms":1.5,"total_ms":7,"user":null,"sql":"SELECT\n?"})")}};
}
