// Fuzz target: the users of the HTTP API (server/http/auth/users.h). An error names the file and quotes no
// password; what is accepted keeps its limits.
//
// input: the text of the file
#include "server/http/auth/users.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const auto users = http::parse_users(std::string(base::text_of(input)), "users.json");
  if (!users) {
    FUZZ_REQUIRE(users.error().code == base::Code::kConfig);
    FUZZ_REQUIRE(users.error().message.starts_with("users.json:"));
    FUZZ_REQUIRE(!users.error().message.starts_with("users.json:0"));  // the line was found
    return;
  }
  fuzz::accepted();
  for (const auto& [name, user] : *users) {
    FUZZ_REQUIRE(name == user.name && !name.empty() && name.find(':') == std::string::npos);
    FUZZ_REQUIRE(!user.password.empty() || name == http::kEverybody);
    FUZZ_REQUIRE(!user.read_only || !user.may(http::Permission::kExecute));
    for (const std::string& pattern : user.databases) FUZZ_REQUIRE(!pattern.empty());
    FUZZ_CANARY(user.may(http::Permission::kLoad));
  }
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto text = [](std::string_view json) { return base::copy_of(base::view_of(json)); };
  return {{"valid-rqlite",
           text(R"([{"username":"bob","password":"x","perms":["all"]},{"username":"*","perms":["status","ready"]}])")},
          {"valid-limits",
           text(R"([{"username":"a","password":"x","perms":["query","load"],"databases":["t_*"],"read_only":false,)"
                R"("limits":{"requests_per_s":1,"statements_per_s":2,"parallel":3,"rows":4,"bytes":5,"time_ms":6}}])")},
          {"valid-hash",
           text(R"([{"username":"a","password":"$argon2id$v=19$m=65536,t=2,p=1$c2FsdA$aGFzaA","perms":["execute"]}])")},
          {"unknown-key", text(R"([{"username":"a","password":"x","perm":["query"]}])")}};
}
