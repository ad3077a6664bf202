// TokenKeeper: merges the token records of this data directory with those of the cluster, so that every member accepts, lists and revokes a token.
// `hiqlite token` only writes a file, which works also while the node is down. A record only moves forwards, so the order of merges does not matter:
//
//   issued --> used (with --replace) --> revoked --> forgotten, a day after its expiry
//
// Blocking; on the steward's lane.
#pragma once

#include <optional>
#include <string>

#include "server/cluster/cluster_entry.h"
#include "server/join/token.h"
#include "server/start/live_secrets.h"

namespace server {

// Pure. `own`: of the data directory. `now`: wall clock.
TokenRecords merge_tokens(TokenRecords cluster, const TokenRecords& own, const std::string& secret_id,
                          base::Micros now);

class TokenKeeper {
 public:
  TokenKeeper(node::Node& node, LiveSecrets& secrets, const std::atomic<bool>& stopping);

  // Errors: those of ClusterEntry::update(), and of the files.
  base::Status sync(base::Micros deadline);
  void sync_if_changed(const node::NodeStatus& status);
  // As of the last sync(). Nothing: it was forgotten, never issued, or ended by a rotation.
  [[nodiscard]] std::optional<TokenRecord> find(std::uint32_t id) const;
  // Gives a --replace token to the machine at `raft_addr`, unless another one has it. find() then tells which.
  base::Status claim(std::uint32_t id, const std::string& raft_addr, base::Incarnation lost, base::Micros deadline);

 private:
  [[nodiscard]] TokenRecords live_records() const;
  [[nodiscard]] std::string state() const;

  node::Node& node_;
  LiveSecrets& secrets_;
  const ClusterEntry entry_;
  std::optional<std::string> synced_;  // state() at the last success
};

}  // namespace server
