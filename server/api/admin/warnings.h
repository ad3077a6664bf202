// Warnings: what an operator should repair, on this node and on the connected ones (docs/reference/status.md, "Warnings").
// No warning changes the state of a node. Callers: the status, the metrics and the vitals. Any thread.
//
// A node finds its own warnings and adds them to its vitals (server/api/admin/vitals.h), so every node shows those of all:
//   "warnings": [{"kind": text, "text": text}], "slow_links": {node id: round trip in microseconds}, "has_backup": boolean
// Beside them stand "healthy", "duties" (server/backup/duty.h), "backup_current" and "protections" (server/cluster/).
//
// To add a cause, add a row to kCauses in warnings.cc. That gives it a place in every status and in the metric hiqlite_warning.
// Then add its alert to packages/prometheus/.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/text/json.h"
#include "node/node.h"
#include "server/api/admin/backup_health.h"

namespace http {

struct Warning {
  std::string kind;
  base::NodeId node;  // where the cause is
  // Names the node, the value and the fix. Every user with the permission `status` reads it, so it has no SQL and no name of a user or database.
  std::string text;
};

// Kinds that server/cluster/steward.h finds.
inline constexpr char kBackupBehind[] = "backup_behind";
inline constexpr char kSettingsDiffer[] = "settings_differ";
inline constexpr char kLessProtection[] = "less_protection";

inline bool has_backup(const node::Config& config) { return !config.backup_cron.empty() || config.backup_continuous; }

struct CertificateEnd {
  std::string key;      // of the configuration, which names the file
  base::Micros at = 0;  // wall clock
};

// What this node knows of itself at one moment.
struct Readings {
  node::NodeStatus status;
  BackupHealth backups;
  std::map<base::NodeId, base::Micros> round_trips;  // to connected nodes
  std::vector<CertificateEnd> certificates;
  std::vector<std::string> blocked_writers = {};  // the texts
  std::vector<Warning> of_cluster = {};           // the steward's
  std::string protections = {};                   // JSON
};

class Warnings {
 public:
  // `node`, and what `read` uses, outlive this object. `read` never waits.
  Warnings(const node::Node& node, std::function<Readings()> read) : node_(node), read_(std::move(read)) {}

  [[nodiscard]] Readings read() const { return read_(); }
  // Of the whole cluster, ordered by node.
  [[nodiscard]] std::vector<Warning> all(const Readings& readings) const;
  // Adds what the other nodes need to the vitals of this node.
  void add_to_vitals(const Readings& readings, base::Json& word) const;
  // Every kind that this release finds.
  static std::vector<std::string> kinds();

 private:
  const node::Node& node_;
  const std::function<Readings()> read_;
};

// Warnings::all() without a node. `words`: the vitals of the connected nodes, which may hold anything (R18). `now`: wall clock.
std::vector<Warning> find_warnings(const node::Config& config, const Readings& readings,
                                   const std::map<base::NodeId, std::string>& words, base::Micros now);

}  // namespace http
