// OwnedNode: a node that this process owns, with all its real parts: the lock on
// the data directory, lanes, transport, images, executors and the local socket.
// A caller's thread starts and stops it; any thread may call use().
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "client/in_process.h"
#include "node/config/config.h"
#include "node/node.h"
#include "server/service/service.h"

namespace server {

class OwnedNode : public client::LocalNode {
 public:
  // Takes the data directory, recovers, listens, and starts the node. Blocks meanwhile, but does not wait for a quorum.
  // kOwned (names pid and node), kAddress, kCorrupt, kConfig, kIo, kPermission, kFull.
  static base::Result<std::unique_ptr<OwnedNode>> start(node::Config config);
  // A clean stop: refuses new work, makes waiters fail, makes sync points and checkpoints until `deadline`
  // (Env::now()), joins the lanes, and releases the data directory. After the deadline it skips everything that the
  // next start can recover. It still waits for the task that a lane is running. Idempotent.
  // kTimeout: a statement is inside a function that cannot be interrupted. The node has stopped, but this object must never be destroyed, and the
  // data directory stays taken until the process ends.
  // kIo: the node has stopped, but continuous backup lacks the full backup that its log needs. Making that backup may
  // take two thirds of the time, and may move the deadline by up to `backup_grace`.
  virtual base::Status stop(base::Micros deadline, base::Micros backup_grace) = 0;
  base::Status stop(base::Micros deadline) { return stop(deadline, 0); }
  virtual base::NodeId id() const = 0;
  virtual const std::string& data_dir() const = 0;  // absolute
};

}  // namespace server
