// See webhook_place.h.
#include "server/changes/webhook_place.h"

#include <algorithm>

#include "base/text/hex.h"
#include "cache/answers.h"
#include "cache/state.h"
#include "net/crypto.h"

namespace changes {

namespace {

// No request has such a key: those of clients are printable.
std::string plain_key(const WebhookSettings& settings) {
  return "\x01webhook " + settings.database + " " + settings.url;
}

// A URL can hold a secret, and the log must not show those of the cluster's settings.
std::string hashed_key(const WebhookSettings& settings) {
  const auto digest = net::sha256(base::view_of(settings.url));
  return "\x01webhook " + settings.database + " " + (digest ? base::hex(*digest) : "");
}

}  // namespace

WebhookSettings webhook_settings(const node::Node& node) {
  const auto config = node.live_config();
  return {config->webhook_url, config->webhook_db.empty() ? config->filename_db : config->webhook_db,
          config->webhook_tables, config->webhook_secret, config->is_saved("webhook_url")};
}

std::string webhook_key(const WebhookSettings& settings) {
  return settings.is_of_cluster ? hashed_key(settings) : plain_key(settings);
}

// The URL may have moved between a node's own keys and the cluster's.
std::optional<base::Index> webhook_position(node::Node& node, const WebhookSettings& settings) {
  std::optional<base::Index> latest;
  for (const std::string& key : {plain_key(settings), hashed_key(settings)}) {
    const cache::SharedEntry entry = node.shared()->table().find({cache::kAnswers, key});
    if (const auto* const position = entry != nullptr ? std::get_if<std::int64_t>(&entry->value) : nullptr)
      latest = std::max(latest.value_or(base::Index()), base::Index(static_cast<std::uint64_t>(*position)));
  }
  return latest;
}

}  // namespace changes
