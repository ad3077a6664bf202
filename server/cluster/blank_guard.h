// BlankGuard: a node that began with an empty disk serves nobody with less protection than its cluster has (ARCHITECTURE 12).
// Its data directory has no record of its protection yet (server/start/protection.h). So it compares itself with the vitals of the members:
//   "protections": {"login": boolean, "api_tls": boolean, "enc_keys": boolean}, without those that a node has no use for
// <data_dir>/server.blank stays until that is done, so a restart changes nothing. On the steward's lane.
#pragma once

#include <map>
#include <string>

#include "base/text/json.h"
#include "node/node.h"
#include "server/http/auth/login.h"

namespace server {

// Before the first start of a node that can have peers. kIo, kFull.
base::Status mark_blank(const std::string& data_dir);
bool is_blank(const std::string& data_dir);
base::Json protections_for_vitals(const node::Config& config);

struct BlankVerdict {
  http::Closure closure = {};
  bool holds_backups = false;
  std::string warning = {};
  bool is_over = false;  // the node lacks nothing
};
// Pure. `words`: the vitals of the connected nodes (R18). `has_settings`: those of the cluster are in `config`.
BlankVerdict judge_blank_node(const node::Config& config, const node::NodeStatus& status,
                              const std::map<base::NodeId, std::string>& words, bool has_settings);
void unmark_blank(const std::string& data_dir);

}  // namespace server
