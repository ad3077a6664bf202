// What the configuration says about the webhook (server/changes/webhook.h), and how far its server has everything. Any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "node/node.h"

namespace changes {

struct WebhookSettings {
  std::string url;                  // empty: there is none
  std::string database;             // whose changes are posted
  std::vector<std::string> tables;  // empty: all
  std::string secret;               // empty: requests are not signed
  bool is_of_cluster = false;       // `hiqlite config set` has given the URL
  bool operator==(const WebhookSettings&) const = default;
};
WebhookSettings webhook_settings(const node::Node& node);

// The entry of the shared state that has the position of the server; it is beside the answers of requests (cache/answers.h).
std::string webhook_key(const WebhookSettings& settings);
// The server has everything up to this entry of the log; nothing: it was never told anything.
std::optional<base::Index> webhook_position(node::Node& node, const WebhookSettings& settings);

}  // namespace changes
