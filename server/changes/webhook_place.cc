// See webhook_place.h.
#include "server/changes/webhook_place.h"

#include "cache/answers.h"
#include "cache/state.h"

namespace changes {

WebhookSettings webhook_settings(const node::Config& config) {
  return {config.webhook_url, config.webhook_db.empty() ? config.filename_db : config.webhook_db, config.webhook_tables,
          config.webhook_secret};
}

// No request has such a key: those of clients are printable.
std::string webhook_key(const WebhookSettings& settings) {
  return "\x01webhook " + settings.database + " " + settings.url;
}

std::optional<base::Index> webhook_position(node::Node& node, const WebhookSettings& settings) {
  const cache::SharedEntry entry = node.shared()->table().find({cache::kAnswers, webhook_key(settings)});
  const auto* const position = entry != nullptr ? std::get_if<std::int64_t>(&entry->value) : nullptr;
  return position != nullptr ? std::optional(base::Index(static_cast<std::uint64_t>(*position))) : std::nullopt;
}

}  // namespace changes
