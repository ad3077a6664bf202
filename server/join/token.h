// Join tokens: their text, and the record that the issuing node keeps of each (docs/internals/formats.md, "Join tokens"). Any thread.
//
//   hql1.<id, 8 hex digits>.<cluster id, 16>.<secret, 32>@<host>:<port>
//
// The secret follows from secret_raft and the id (net::token_secret()), so the record has no secret. A token counts only while its record exists.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "net/address.h"
#include "node/config/config.h"

namespace server {

inline constexpr char kTokenVariable[] = "HQL_JOIN_TOKEN";
inline constexpr char kTokenFileVariable[] = "HQL_JOIN_TOKEN_FILE";

struct JoinToken {
  std::uint32_t id = 0;  // never 0
  std::uint64_t cluster = 0;
  std::string secret;
  net::Address address;  // the Raft address of the issuing node
};
std::string token_id_text(std::uint32_t id);
std::string to_string(const JoinToken& token);
// Blanks, line breaks, quotes and a byte order mark around it are ignored. kConfig; the message does not quote the text.
base::Result<JoinToken> parse_token(std::string_view text);

struct TokenRecord {
  std::uint32_t id = 0;
  base::Micros expires = 0;  // wall clock of the issuing node
  base::NodeId replaces;     // {}: it adds nodes
};
base::Status write_token_record(const std::string& data_dir, const TokenRecord& record);
// kNotFound: it was revoked, or never issued here. kCorrupt, kIo.
base::Result<TokenRecord> read_token_record(const std::string& data_dir, std::uint32_t id);
// The one that expires first comes first.
base::Result<std::vector<TokenRecord>> list_token_records(const std::string& data_dir);
base::Status remove_token_record(const std::string& data_dir, std::uint32_t id);
// Those that expire up to this time.
base::Status remove_token_records(const std::string& data_dir, base::Micros expires_max);

// Why a node that gets its settings by a token could not work with the node of `config`. kConfig names the fix.
base::Status check_may_issue(const node::Config& config);
// The keys of `config` that a new node should have too, and that no token passes on.
std::vector<std::string> keys_not_passed_on(const node::Config& config);
// For a first start. kConfig: the environment has a token, which only `hiqlite run` and `serve` use, so this node would form a cluster of its own.
base::Status check_no_unused_token(const node::Config& config);

}  // namespace server
