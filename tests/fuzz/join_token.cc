// Fuzz target: join tokens, their records, lists of addresses (server/join/token.h), and sealed settings (server/cluster/settings.h).
// An accepted token has a text that reads as the same token.
#include <nlohmann/json.hpp>

#include "server/cluster/settings.h"
#include "server/join/token.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const std::string_view text = base::text_of(input);
  const auto addresses = server::parse_addresses(text);
  FUZZ_REQUIRE(server::parse_addresses(server::to_string(addresses)).size() == addresses.size());
  if (const auto record = server::token_record_of(1, base::read_json_or_discard(text)))
    FUZZ_REQUIRE(server::token_record_of(1, server::to_json(*record)) == record);
  FUZZ_REQUIRE(!server::open_settings(text, "a secret that seals nothing"));
  const auto token = server::parse_token(text);
  if (!token) return FUZZ_REQUIRE(token.error().code == base::Code::kConfig);
  accepted();
  FUZZ_CANARY(token->addresses.front().host.find('-') != std::string::npos);
  const auto again = server::parse_token(server::to_string(*token));
  FUZZ_REQUIRE(again && again->id == token->id && again->cluster == token->cluster && again->secret == token->secret);
  FUZZ_REQUIRE(server::to_string(again->addresses) == server::to_string(token->addresses));
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const std::string head = "hql1.0000002a.0123456789abcdef.00112233445566778899aabbccddeeff@";
  return {
      {"valid-name", base::copy_of(base::view_of(head + "db1.example:8100\n"))},
      {"valid-command", base::copy_of(base::view_of("T='" + head + "a:1,b:2' hiqlite"))},
      {"record", base::copy_of(base::view_of(R"({"expires":0,"replaces":2,"revoked":7,"lost":9,"used_at":"a:1"})"))},
      {"valid-ipv6", base::copy_of(base::view_of(head + "[fd00::1]:8100"))}};
}
