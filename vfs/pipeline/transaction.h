// What a writing connection and the pipeline of its database tell each other (ARCHITECTURE 5.3). Value types, any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "pages/tx.h"
#include "vfs/gate.h"
#include "vfs/image/wal_index.h"

namespace vfs {

// What the transactions of one group have changed so far. Constant once it is shared.
struct Layer {
  struct Page {
    std::shared_ptr<const pages::Patch> patch;  // shared with the later layers of the group
    std::uint64_t hash = 0;                     // after the patch; only the pipeline knows it
  };
  std::uint64_t group = 0;
  std::vector<Page> pages;  // ascending

  [[nodiscard]] const Page* find(pages::PageNo page) const;
};

// A reservation ends after this time. An application in Python on a busy machine needs that long from its first read to its write.
inline constexpr base::Micros kReservationMax = 100 * base::kMillisecond;
// What takes longer than this is stalled: an entry in flight, a queue of writers, an answer of the cluster after a refusal.
// A connection then stops waiting by itself, and the busy handler of its application decides.
inline constexpr base::Micros kStall = 250 * base::kMillisecond;

// A request for the write lock (vfs/pipeline/write_lock.h).
struct LockRequest {
  // As `since`: a commit needs the lock again, and whoever came first would make it fail. It may still have the lock.
  static constexpr base::Micros kBeforeAll = 1;
  std::optional<PipelineMode> mode;  // empty: as the node is configured
  bool reserves = false;             // the transaction begins to read, and will probably write
  base::Micros deadline = 0;         // for everything, also the lease and what other nodes have committed
  base::Micros patience = 0;         // how long it waits for an open write transaction
  base::Micros since = 0;            // a request that is repeated after SQLITE_BUSY keeps the time of the first. 0: now
  bool single_threaded = false;      // one thread has used all connections of this database in the asking process
  bool migrates = false;             // the connection belongs to the command of `hiqlite run --init-exclusive`
  std::uint64_t fence = 0;           // fence_id() of the connection's fence
};

// The newest state of a database: its files, with the pending layers over them.
struct Tip {
  Grant grant;
  PipelineMode mode = PipelineMode::kSafe;
  base::LogId published;                 // the last transaction in the files
  std::optional<WalIndexHeader> header;  // of the files; the layers fit no other. Empty: the files cannot change
  std::vector<std::shared_ptr<const Layer>> layers;  // the oldest first
  std::uint64_t digest = 0;
  pages::PageNo page_count = 0;
  std::uint64_t ticket = 0;  // in an attached process: by which the owner knows this lock
};

struct ChangedPage {
  pages::PageNo page = 0;
  std::uint64_t before = 0;  // hash of the image on which the patch was made; 0: there was none (R11)
  std::uint64_t after = 0;
};

// A transaction at its commit.
struct Change {
  // The pipeline sets the parent, the digest after and the lease. header.digest_before is that of the snapshot.
  pages::Tx tx;
  std::vector<ChangedPage> changed;  // ascending; of a chain also the pages of its parts
  bool alone = false;                // a barrier: it shares its entry with nobody, and nothing begins on it
  bool of_executor = false;          // a barrier that is never proposed in another term (R7)
  bool others_wait = false;          // in the queue of an attached library of an earlier release
  base::Micros deadline = 0;         // for the outcome

  // In a chain one item of `changed` may stand for many pages (ext/owner_line.cc).
  [[nodiscard]] std::size_t page_count() const {
    return tx.header.part_count > 0 ? std::max<std::size_t>(tx.header.patch_count, changed.size()) : changed.size();
  }
  // Until when its publication may last, if its parts are not staged.
  [[nodiscard]] base::Micros published_by() const { return deadline + tx.header.part_count * base::kSecond / 4; }
};

// What became of it.
struct Commit {
  Outcome outcome;
  bool published = false;                // false beside kCommitted: readers of this node cannot see it yet
  std::optional<std::uint64_t> digest;   // right after this transaction, if that is known
  std::optional<WalIndexHeader> header;  // of the files, if they have exactly that state
};

}  // namespace vfs
