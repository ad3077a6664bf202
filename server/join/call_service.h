// CallService: what a node answers to calls at its Raft port (net/peer/call.h): a new machine shows a join token and gets its settings, or
// `hiqlite secret` changes a secret. Caller: server/owned_node.cc. Formats: docs/internals/formats.md, "Calls".
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/lane.h"
#include "base/result.h"
#include "base/text/json.h"
#include "net/peer/tcp_transport.h"
#include "node/node.h"
#include "server/audit/log.h"
#include "server/start/live_secrets.h"

namespace server {

// The reply of a call. kBusy: the same request may succeed later. kRefused: it will not. kProtocol.
base::Result<base::Json> read_call_reply(base::ByteView reply);

class CallService {
 public:
  // All five must outlive the lanes.
  CallService(node::Node& node, LiveSecrets& secrets, audit::Log& audit, base::Lane& loop, base::Lane& maintenance)
      : node_(node), secrets_(secrets), audit_(audit), loop_(loop), maintenance_(maintenance) {}

  // On the loop lane, like `answer`. The work runs on the maintenance lane.
  void take(const net::IncomingCall& call, std::function<void(base::Bytes)> answer);
  // The caller has not proved that token; for 0, secret_raft. Any thread.
  void note_wrong_call(std::uint64_t token, const std::string& remote);

 private:
  using Done = std::function<void(const base::Result<base::Json>&)>;  // any thread
  using GotId = std::function<void(const base::Result<base::NodeId>&)>;

  void admit(const net::IncomingCall& call, const base::Json& request, const Done& done);
  base::Result<base::NodeId> id_to_replace(std::uint64_t token, const std::string& raft_addr) const;
  void reserve_id(std::int64_t step, const GotId& done);
  [[nodiscard]] base::Json settings_for_new_node() const;
  base::Result<base::Json> change_secret(const base::Json& request);

  node::Node& node_;
  LiveSecrets& secrets_;
  audit::Log& audit_;
  base::Lane& loop_;
  base::Lane& maintenance_;
};

}  // namespace server
