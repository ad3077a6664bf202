// Attached libraries without private WALs (release 0.2; ARCHITECTURE 9). Such a library holds WRITER, writes the -wal itself, and
// publishes its own transaction. server/service/attached_wal_writers.cc speaks its protocol, and access.cc implements this.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "pages/image.h"
#include "vfs/image/wal_index.h"
#include "vfs/shim/shim_database.h"

namespace vfs {

using ChangedPages = std::vector<std::pair<pages::PageNo, std::uint64_t>>;  // page, and hash of its new image

// The state on which the holder of WRITER computes a transaction.
struct CommittedState {
  base::LogId last;  // last published transaction, or the CreateDatabase entry
  std::uint64_t digest = 0;
  pages::PageNo page_count = 0;
};

// What the owner of the node asks of a database for such a library. Any thread.
class OldLibraryAccess {
 public:
  virtual ~OldLibraryAccess() = default;
  // Takes WRITER when no other connection uses the pipeline and the image has published `through` (from a Grant). kTimeout at the deadline.
  // From then on Connection::doom may be called, under the database's mutex.
  virtual base::Status lock_writer_after(Connection& connection, base::LogId through, base::Micros deadline) = 0;
  // Idempotent. If the commit of `connection` was allowed but SQLite has not published it, the applier does.
  virtual void unlock_writer(Connection& connection) = 0;
  virtual CommittedState committed_state() = 0;
  // Call it with WRITER held: the last committed image of a page (page_size bytes), checked against the page hashes.
  // kDiverged when they differ (R11). kNotFound beyond the end.
  virtual base::Status committed_page(pages::PageNo page, base::MutableByteView out) = 0;
  // Call it with WRITER held: the digest after this transaction. It is kept as pending until WRITER is released.
  // `changed`: page and hash of its new image. Pages beyond size_after leave the digest.
  virtual std::uint64_t digest_with(const std::vector<std::pair<pages::PageNo, std::uint64_t>>& changed,
                                    pages::PageNo size_after) = 0;
  // The log has committed the held transaction of `connection`. It is committed from now on, whatever SQLite does.
  virtual void commit_allowed(Connection& connection, base::LogId id, std::uint64_t digest_after,
                              pages::PageNo size_after,
                              std::vector<std::pair<pages::PageNo, std::uint64_t>> changed) = 0;
  // A new WAL header is about to be written. `salt1` and `salt2` are its bytes 16..19 and 20..23 as big-endian numbers
  // (walRestartHdr). They must be in .sums before the first frame is written (ARCHITECTURE 7).
  virtual base::Status wal_restarted(std::uint32_t salt1, std::uint32_t salt2) = 0;
  // Call it with WRITER held: the hash that the committed image of a page must have (R11). 0: there is no such page.
  virtual std::uint64_t page_hash(pages::PageNo page) = 0;
  // Call it with WRITER held: the next effective transaction of the log, if it waits for WRITER already.
  virtual std::optional<pages::PublishJob> next_transaction() = 0;
};

// The transaction of such a library. Pure; DatabaseImpl uses it under its mutex.
class OldLibraryWriter {
 public:
  // A commit that the log has made effective, kept until the wal-index shows it.
  struct Allowed {
    base::LogId id;
    pages::PageNo size_after = 0;
    ChangedPages changed;
    std::optional<WalIndexHeader> before;  // the header before SQLite publishes the transaction
  };
  struct Open {
    Connection* connection = nullptr;
    base::Micros since = 0;
    bool doomed = false;
    base::Micros stuck_since = 0;               // pages::ImageStatus::doomed_since
    std::optional<std::uint64_t> digest_after;  // once it is known, the log decides, and no doom is needed
    std::optional<Allowed> allowed;
  };

  std::optional<Open> open;  // while it holds WRITER
  // A commit that was allowed and that SQLite has not published. Until it is published, only the applier can get WRITER.
  std::optional<base::LogId> owed;

  [[nodiscard]] bool is(const Connection& connection) const { return open && open->connection == &connection; }
  [[nodiscard]] bool has_committed() const { return open && open->allowed; }
  // Whether the library is committing this transaction. Until the answer of the log has arrived, the digest tells.
  [[nodiscard]] bool commits(const pages::TxHeader& header) const {
    return open && (open->allowed || open->digest_after == header.digest_after);
  }
};

}  // namespace vfs
