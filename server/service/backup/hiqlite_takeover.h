// HiqliteTakeover: finds the node whose data directory of Hiqlite has every acknowledged write, for cluster_restore.h.
//
// Each node of Hiqlite stopped at a position of its own. So each of our nodes reports that of its directory, in counters. A database is
// complete when a quorum of the old cluster has reported, and none of the reports knows of a later write. A report counts only in the
// term in which it was made: Hiqlite may have run again since an earlier one. One thread, blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/node.h"
#include "server/start/hiqlite_data.h"

namespace server {

class HiqliteTakeover {
 public:
  enum class Turn : std::uint8_t {
    kWait,        // for more reports, or for another node to restore
    kRestore,     // file() is complete
    kStartEmpty,  // Hiqlite had only caches
  };
  using SetCounter = std::function<base::Status(const std::string& name, std::int64_t value)>;

  explicit HiqliteTakeover(node::Node& node) : node_(node) {}

  // Reports this node, once in each term, and compares. An error says why nothing can be restored so far, and what to do.
  base::Result<Turn> turn(const node::NodeStatus& status, const SetCounter& set);
  // After kRestore.
  [[nodiscard]] const std::string& file() const { return data_->file; }
  // The counters in which a node reports.
  static std::vector<std::string> counters_of(base::NodeId node);

 private:
  struct Report {
    exec::HiqlitePosition position;
    bool has_database = false;
  };
  base::Status report(const node::NodeStatus& status, const SetCounter& set);
  [[nodiscard]] std::optional<Report> report_of(base::NodeId node) const;
  // A wait that lasts becomes an error, so that people hear of it.
  [[nodiscard]] base::Result<Turn> wait(const base::Error& why) const;

  node::Node& node_;
  std::optional<HiqliteData> data_;
  base::Term reported_in_;
  base::Micros reported_at_ = 0;  // Env::now()
};

}  // namespace server
