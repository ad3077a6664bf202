// SettingsKeeper: keeps this node's copy of the cluster's settings (settings.h) equal to that in the log. Blocking; on the steward's lane.
//
//   in the log          on this node       step
//   another version                        open it, save it in server.cluster, and use it
//   the same version    cannot open it     seal it again: secret_raft was rotated
//   nothing             a version          publish it: the cluster was restored with these settings
//   an earlier version  a later one        publish it, if --restore has just corrected the settings of a restore
//
// A node that has not caught up only takes later versions, because its log may still be at an earlier one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/text/json.h"
#include "server/cluster/cluster_entry.h"
#include "server/cluster/live_config.h"
#include "server/start/live_secrets.h"

namespace server {

class SettingsKeeper {
 public:
  // `on_change` runs after `live` has changed.
  SettingsKeeper(node::Node& node, LiveConfig& live, LiveSecrets& secrets, const std::atomic<bool>& stopping,
                 base::Task on_change);

  // Returns whether this node is known to have the latest settings.
  bool sync(const node::NodeStatus& status);
  // `request`: {"set": {key: value or null}, "replace": boolean}. Errors: those of changed_settings() and ClusterEntry::update(); kRefused.
  base::Status change(const base::Json& request, base::Micros deadline);
  // The latest settings, with "***" for secrets.
  base::Result<base::Json> shown(base::Micros deadline);

  [[nodiscard]] bool sets(const std::string& key) const;
  [[nodiscard]] bool has_settings() const { return version_ != 0; }
  // For people: how this node differs from the settings.
  [[nodiscard]] std::vector<std::string> differences() const;

 private:
  [[nodiscard]] base::Json values() const;
  [[nodiscard]] std::optional<base::Json> open(const std::string& sealed) const;
  [[nodiscard]] base::Error cannot_open() const;
  base::Result<std::string> sealing_secret();
  base::Status check_members() const;
  void publish(const std::string& sealed);
  void take(const base::Json& values, std::uint64_t version);
  void save();

  node::Node& node_;
  LiveConfig& live_;
  LiveSecrets& secrets_;
  const ClusterEntry entry_;
  const base::Task on_change_;
  std::string values_ = "{}";  // JSON
  std::uint64_t version_ = 0;
  std::string own_secret_;    // of a node that has no secret_raft
  std::string opened_;        // the last sealed text that was opened, and the secret_raft of that time
  std::string sealed_again_;  // the version and secret of the last such attempt
  std::string open_trouble_;
  std::string save_trouble_;
};

}  // namespace server
