// Attached processes: a process that has no node writes to the databases of the node that another process of the machine owns (ARCHITECTURE 9).
//
// SQLite does here what it does everywhere: it writes frames into the `-wal` and publishes them in the wal-index. What the shim otherwise asks of
// its own node, it asks of the owner, over one line for each connection:
//
//   begin_write()   WRITER and the lease, and the state on which to compute
//   commit()        the patches, and the hashes of the changed pages; the owner proposes them and says what became of it
//   end_write()     WRITER is free again; the owner looks whether SQLite has published the transaction
//
// The owner keeps WRITER for the line. When the process ends, the system closes the line, and the owner finishes or forgets the transaction.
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

struct WriteBegun {
  Grant grant;
  CommittedState state;
};

struct ChangedPage {
  pages::PageNo page = 0;
  std::uint64_t before = 0;  // hash of the committed image on which the patch was made; 0: there was none (R11)
  std::uint64_t after = 0;
};

class OwnerLine {
 public:
  virtual ~OwnerLine() = default;
  // kBusy at once: another transaction is open. kNoQuorum and the like: as for Gate::acquire_lease().
  virtual base::Result<WriteBegun> begin_write(base::DatabaseId db, base::Micros patience) = 0;
  // The lease of the open transaction has ended. The new one is for the same WRITER.
  virtual base::Result<Grant> renew_lease(base::Micros patience) = 0;
  // `submission.tx.header.digest_after` is left to the owner, who has the hashes.
  virtual Outcome commit(const Submission& submission, const std::vector<ChangedPage>& changed) = 0;
  // `committed`: commit() has said so, and SQLite has published it or given up.
  virtual void end_write(bool committed) = 0;
  virtual base::Status new_wal(std::uint32_t salt1, std::uint32_t salt2) = 0;
  // ShimDatabase::expect_write() and only_read().
  virtual bool expect_write(base::DatabaseId db, base::Micros patience) = 0;
  virtual void only_read() = 0;
  // The parts of a large transaction (Gate).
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
  virtual base::Result<base::Index> barrier(base::Micros deadline) = 0;
  // Gate::is_current() and when_current().
  virtual bool is_current(base::DatabaseId db) = 0;
  virtual void catch_up(base::DatabaseId db) = 0;
  virtual base::Status when_recovered(base::Micros deadline) = 0;
  virtual base::Status checkpoint(const std::string& database, base::Micros deadline) = 0;
  virtual base::Micros commit_timeout() = 0;
};

// Gate and databases of the attached node. Lives until unbind_node() has returned.
class AttachedNode {
 public:
  static std::unique_ptr<AttachedNode> make(std::unique_ptr<Owner> owner, const std::string& data_dir);
  virtual ~AttachedNode() = default;
  // For bind_node().
  virtual NodeBinding binding(base::NodeId id) = 0;
};

}  // namespace vfs
