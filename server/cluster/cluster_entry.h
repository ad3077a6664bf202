// ClusterEntry: one value that the nodes of a cluster keep for themselves, in the reserved cache (cache/answers.h). Blocking; one thread.
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "node/node.h"

namespace server {

class ClusterEntry {
 public:
  // `stopping` ends every wait.
  ClusterEntry(node::Node& node, const char* name, const std::atomic<bool>& stopping);

  // As far as this node has applied the log. Empty: there is none.
  [[nodiscard]] std::string read() const;
  // Waits until read() has every acknowledged change. Errors: those of node::Node::barrier().
  [[nodiscard]] base::Status catch_up(base::Micros deadline) const;
  // Replaces the value by compare-and-set. `edit` runs again if another node was faster, and a result that equals its argument writes nothing.
  // Errors: those of `edit`, and of node::Node::apply().
  using Edit = std::function<base::Result<std::string>(const std::string&)>;
  [[nodiscard]] base::Status update(base::Micros deadline, const Edit& edit) const;

 private:
  node::Node& node_;
  const std::string key_;
  const std::atomic<bool>& stopping_;
};

// Whether the node has applied what was committed a moment ago.
inline bool has_caught_up(const node::NodeStatus& status) {
  return status.state == "healthy" || status.state == "degraded";
}

}  // namespace server
