// Fuzz target: join tokens (server/join/token.h). An accepted token has a text that reads as the same token.
#include "server/join/token.h"
#include "tests/fuzz/fuzz.h"

void fuzz::run(base::ByteView input) {
  const auto token = server::parse_token(base::text_of(input));
  if (!token) return FUZZ_REQUIRE(token.error().code == base::Code::kConfig);
  accepted();
  FUZZ_CANARY(token->address.host.find('-') != std::string::npos);
  const auto again = server::parse_token(server::to_string(*token));
  FUZZ_REQUIRE(again && again->id == token->id && again->cluster == token->cluster && again->secret == token->secret);
  FUZZ_REQUIRE(again->address.host == token->address.host && again->address.port == token->address.port);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const std::string head = "hql1.0000002a.0123456789abcdef.00112233445566778899aabbccddeeff@";
  return {{"valid-name", base::copy_of(base::view_of(head + "db1.example:8100\n"))},
          {"valid-ipv6", base::copy_of(base::view_of(head + "[fd00::1]:8100"))}};
}
