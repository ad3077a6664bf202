// CallService: what a node answers to calls at its Raft port (net/peer/call.h): a new machine shows a join token and gets its settings, or
// `hiqlite secret` changes a secret. Blocking; on the steward's lane. Formats: docs/internals/formats.md, "Calls".
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "base/result.h"
#include "base/text/json.h"
#include "net/peer/tcp_transport.h"
#include "node/node.h"
#include "server/audit/log.h"
#include "server/cluster/settings_keeper.h"
#include "server/join/token_keeper.h"

namespace server {

// The reply of a call. kBusy: the same request may succeed later. kRefused: it will not. kProtocol.
base::Result<base::Json> read_call_reply(base::ByteView reply);

// For the audit log: the caller has not proved that token; for 0, secret_raft.
audit::Entry entry_of_wrong_call(std::uint64_t token, const std::string& remote);

class CallService {
 public:
  CallService(node::Node& node, LiveSecrets& secrets, TokenKeeper& tokens, const SettingsKeeper& settings,
              audit::Log& audit, const std::atomic<bool>& stopping)
      : node_(node), secrets_(secrets), tokens_(tokens), settings_(settings), audit_(audit), stopping_(stopping) {}

  // `came`: when the call arrived.
  base::Bytes answer(const net::IncomingCall& call, base::Micros came);

 private:
  base::Result<base::Json> admit(std::uint32_t token, const base::Json& request, base::Micros deadline);
  base::Result<TokenRecord> live_token(std::uint32_t id, base::Micros deadline);
  base::Result<const node::MemberStatus*> lost_member(const TokenRecord& record, const node::NodeStatus& status,
                                                      const std::string& raft_addr, base::Micros deadline);
  base::Result<base::NodeId> reserve_id(const base::Json& request, base::Micros deadline);
  [[nodiscard]] base::Json settings_for_new_node() const;
  base::Result<base::Json> change_secret(const base::Json& request);

  node::Node& node_;
  LiveSecrets& secrets_;
  TokenKeeper& tokens_;
  const SettingsKeeper& settings_;
  audit::Log& audit_;
  const std::atomic<bool>& stopping_;
};

}  // namespace server
