// Join tokens: their text, and the record that every member keeps of each (docs/internals/formats.md, "Join tokens"). Any thread.
//
//   hql1.<id, 8 hex digits>.<cluster id, 16>.<secret, 32>@<host>:<port>[,<host>:<port> ...]
//
// The secret follows from secret_raft and the id (net::token_secret()), so the record has no secret. A token counts only while its record is live.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/text/json.h"
#include "net/address.h"
#include "node/config/config.h"

namespace server {

inline constexpr char kTokenVariable[] = "HQL_JOIN_TOKEN";
inline constexpr char kTokenFileVariable[] = "HQL_JOIN_TOKEN_FILE";

inline constexpr std::uint16_t kFirstRaftPort = 8100;

struct JoinToken {
  std::uint32_t id = 0;  // never 0
  std::uint64_t cluster = 0;
  std::string secret;
  std::vector<net::Address> addresses;  // Raft addresses of members; at least one
};
// "host:port,host:port". Empty: one of them is none.
std::vector<net::Address> parse_addresses(std::string_view text);
std::string to_string(const std::vector<net::Address>& addresses);
std::string token_id_text(std::uint32_t id);
std::string to_string(const JoinToken& token);
// The text may have anything around its one token, such as a command. kConfig; the message does not quote the text.
base::Result<JoinToken> parse_token(std::string_view text);

inline constexpr base::Micros kNeverExpires = INT64_MAX;

struct TokenRecord {
  std::uint32_t id = 0;
  base::Micros expires = 0;     // wall clock
  base::NodeId replaces;        // {}: it adds nodes
  base::Incarnation lost = {};  // of that node, when the token was issued; {}: not known
  std::string used_at = {};     // the Raft address of the one machine that may replace that node
  std::string secret_id = {};   // tells the secret_raft that it rests on; empty: no node has seen the record yet
  bool is_revoked = false;
  bool operator==(const TokenRecord&) const = default;
};
using TokenRecords = std::map<std::uint32_t, TokenRecord>;  // by id

// For release 0.5, a revoked token has expired.
base::Json to_json(const TokenRecord& record);
// Nothing: it is damaged (R18).
std::optional<TokenRecord> token_record_of(std::uint32_t id, base::Json json);

// The records in a data directory: the node's copy of the cluster's, and what `hiqlite token` has added since (token_keeper.h).
base::Status write_token_record(const std::string& data_dir, const TokenRecord& record);
// kCorrupt, kIo.
base::Result<TokenRecords> read_token_records(const std::string& data_dir);
base::Status remove_token_record(const std::string& data_dir, std::uint32_t id);

// Why a node that gets its settings by a token could not work with the node of `config`. kConfig names the fix.
base::Status check_may_issue(const node::Config& config);
// The keys of `config` that a new node should have too, and that no token passes on.
std::vector<std::string> keys_not_passed_on(const node::Config& config);
inline constexpr char kPassThemOn[] =
    "; `hiqlite config set` gives backups, the webhook and users to all nodes, and each machine needs the others "
    "itself";
// For a first start. kConfig: the environment has a token, which only `hiqlite run` and `serve` use, so this node would form a cluster of its own.
base::Status check_no_unused_token(const node::Config& config);

}  // namespace server
