// Source: what a backup takes from a running node (node/node.h), for a thread that may wait. Ends the backup when it is destroyed.
#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "node/node.h"

namespace backup {

class Source {
 public:
  // `stopping` becomes true when the node is about to stop: then nothing waits any more.
  Source(node::Node& node, const std::atomic<bool>& stopping) : node_(node), stopping_(stopping) {}
  ~Source() { end(); }
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

  // Waits until a follower has what its leader has committed. Without a leader, this node's state is all that there is.
  // kBusy: the node is too far behind. kStopped.
  base::Status catch_up();
  // As in node/node.h. kStopped, kTimeout: the node has not answered in time.
  base::Result<node::BackupRecord> begin();
  void end() {
    if (std::exchange(begun_, false)) node_.end_backup();
  }
  base::Result<std::shared_ptr<pages::PageView>> view(base::DatabaseId db);
  base::Result<std::vector<base::Entry>> entries(base::Index first, std::size_t bytes_max = std::size_t{4} << 20);
  // The id of the node's cluster. Right after a start the status does not have it yet, so this waits, up to a second. 0: there is none.
  [[nodiscard]] std::uint64_t cluster() const;
  // Wall clock time minus time of the log (R17), now.
  [[nodiscard]] base::Micros clock() const;
  [[nodiscard]] node::Node& node() { return node_; }
  [[nodiscard]] const std::atomic<bool>& stopping() const { return stopping_; }
  // kStopped: the node is about to stop.
  [[nodiscard]] base::Status may_go_on() const;

 private:
  node::Node& node_;
  const std::atomic<bool>& stopping_;
  bool begun_ = false;
};

}  // namespace backup
