// Attached processes: a process that has no node writes to the databases of the node that another process of the machine owns (ARCHITECTURE 9).
//
// Its connections read the real files and have private WALs, as all others. What the shim otherwise asks of the pipeline of its own
// node, it asks of the owner, over one line for each connection:
//
//   lock()     the write lock with the lease, and the tip with its pending patches
//   commit()   the patches, and the hashes of the changed pages; the owner answers when it has published them
//   unlock()   without a commit
//
// When the process ends, the system closes the line, and the owner releases its lock.
// Owner and OwnerLine are implemented by ext/. SQL threads.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "pages/tx.h"
#include "vfs/gate.h"
#include "vfs/shim.h"
#include "vfs/shim/shim_database.h"

namespace vfs {

class OwnerLine {
 public:
  virtual ~OwnerLine() = default;
  // As in ShimDatabase.
  virtual base::Result<Tip> lock(base::DatabaseId db, const LockRequest& request, const LockWait& wait) = 0;
  virtual base::Result<Tip> tip(const ShimDatabase::GiveUp& give_up) = 0;
  virtual void unlock() = 0;
  virtual bool await_group(std::uint64_t group, base::Micros deadline) = 0;
  virtual Commit commit(const Change& change) = 0;
  // The parts of a large transaction (OwnerGate).
  virtual base::Result<base::Origin> new_origin() = 0;
  virtual base::Status submit_part(const pages::TxPart& part, base::Micros deadline) = 0;
  virtual void abort_chain(const pages::TxAbort& chain) = 0;
};

struct AttachedDatabaseInfo {
  base::DatabaseId id;
  std::uint32_t page_size = 4096;
};

class Owner {
 public:
  virtual ~Owner() = default;
  virtual std::unique_ptr<OwnerLine> line(const std::string& database) = 0;
  virtual base::Result<AttachedDatabaseInfo> find(const std::string& name) = 0;  // kNotFound
  virtual base::Result<base::DatabaseId> create(const pages::CreateDatabase& create, base::Micros deadline) = 0;
  // Gate::freshen() of the owner. Returns what its Gate::fresh_for() said then.
  virtual base::Result<base::Micros> freshen(const std::string& database, const ReadLevel& level,
                                             base::Micros deadline) = 0;
  virtual Presence find_database(const std::string& name, Purpose purpose, base::Micros deadline) = 0;
  virtual base::Status checkpoint(const std::string& database, CheckpointMode mode, base::Micros deadline) = 0;
  virtual base::Micros commit_timeout() = 0;
};

// Gate and databases of the attached node. Lives until unbind_node() has returned.
class AttachedNode {
 public:
  static std::unique_ptr<AttachedNode> make(std::unique_ptr<Owner> owner, const std::string& data_dir);
  virtual ~AttachedNode() = default;
  // For bind_node().
  virtual NodeBinding binding(base::NodeId id) = 0;
  // An answer of the owner has said that its node has applied this index. Gate::applied() knows no more than that.
  virtual void note_applied(base::Index index) = 0;
};

}  // namespace vfs
