// Hub: what the parts of a node tell the node that joins them (node/node_impl.h). Loop lane.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "node/lifecycle.h"

namespace node {

class Hub {
 public:
  virtual ~Hub() = default;
  // The log or the meta file failed: the node votes, acknowledges and answers nothing more, and every later call says why (R13).
  virtual void log_failed(const base::Error& why) = 0;
  // The node is at its end, as `phase` says.
  virtual void end(Phase phase, const base::Error& why) = 0;
  // Every caller that waits hears `why`; nothing new is led or taken.
  virtual void serve_no_more(const base::Error& why) = 0;
  // The core's role, leader or term changed, or who is connected.
  virtual void role_changed() = 0;
  // More is applied here, or a database has changed.
  virtual void progressed() = 0;
  // Connections wait for write leases that this node does not have; a lease may be due to be given back (node/write/lease.h).
  virtual void lease_missing() = 0;
  virtual void lease_due(base::DatabaseId db) = 0;
  // This node has a read lease, or has it for longer (node/read/read_lease.h).
  virtual void read_lease_renewed() = 0;
  // This node has not caught up since its start, or has fallen behind (node/health.h).
  [[nodiscard]] virtual bool lags() const = 0;
  // Whether a launcher relies on this node being the only voter (node/session/renewals.h).
  [[nodiscard]] virtual bool has_marked_session() const = 0;
  // Why nothing can be written here now, for people.
  [[nodiscard]] virtual base::Error unavailable() const = 0;
};

}  // namespace node
