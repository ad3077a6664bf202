// The snapshot of a connection: the pages that SQLite gets from the main file between its read lock and its unlock
// (ARCHITECTURE 5.1). It is a state of the real files, and for a writer the pending layers over it. SQL threads.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/sqlite.h"
#include "vfs/pipeline/transaction.h"

namespace vfs {

class ShimConnection;

// What tells one state of a database from another. Either part may be unknown.
struct StateName {
  std::optional<WalIndexHeader> header;
  std::optional<std::uint64_t> digest;

  [[nodiscard]] bool is_same(const StateName& other) const {
    return digest && other.digest ? *digest == *other.digest
                                  : header && other.header && header->shows_same_commit(*other.header);
  }
};

// Who may read pending pages while it has the write lock.
enum class Admitted : std::uint8_t {
  kNobody,
  kStatement,     // one self-contained write
  kTransactions,  // pipeline=full
};

struct Snapshot {
  bool open = false;
  bool looks_again = false;  // SQLite finds a new header, so it releases its read lock and takes it again
  // What SQLite's page cache holds. It outlives the snapshot.
  StateName state;
  std::vector<std::shared_ptr<const Layer>> layers;
  std::size_t committed_layers = 0;  // so many of them are known to be
  FrameNo own_frames = 0;            // of the transactions that the connection has committed on it
  bool saw_pending = false;          // SQLite has pages of layers that may still fail
  bool base_failed = false;          // and they did
  bool lock_was_broken = false;      // another connection may have read another state for the transaction
  bool own_commit_failed = false;    // after SQLite had taken its frames as committed
  Admitted admitted = Admitted::kNobody;
};

// Waits until the real wal-index has a header, and has it recovered if none comes. Returns a SQLite code.
int await_header(ShimConnection& connection);
// On `tip` if there is one and it is still to be had, otherwise on the files as they are. Returns a SQLite code.
int open_snapshot(ShimConnection& connection, std::optional<Tip> tip);
// Before a lock or reservation ends without a commit. A snapshot that has waited for its layers is known only by its digest.
// With its header, the next read keeps the page cache and PRAGMA data_version.
void find_published_header(ShimConnection& connection);
void close_snapshot(ShimConnection& connection);
// Whether a transaction on the snapshot can follow `tip`.
bool is_at(ShimConnection& connection, const Tip& tip);

// xRead of the main file. It waits where the connection must not see what may still fail. Returns a SQLite code.
int read_for_sqlite(ShimConnection& connection, void* out, int amount, sqlite3_int64 offset);
// xFetch of the main file. `*out` stays null for a page that is not to be had from the database file.
int fetch_for_sqlite(ShimConnection& connection, sqlite3_int64 offset, int amount, void** out);
// A page as it was before the open transaction. Returns a SQLite code.
int read_base(ShimConnection& connection, pages::PageNo page, base::MutableByteView out);
// Whether every transaction of the connection may run on pending pages: pipeline=full.
bool is_fully_pipelined(const ShimConnection& connection);
// A new snapshot stays on pending layers only with pipeline=full, or for a self-contained write. Everybody else waits here
// until the layers are published. If they fail or take long, the snapshot is that of the files, without the lock.
void admit_to_layers(ShimConnection& connection);
// Waits for all layers. False: one has failed.
bool await_base(ShimConnection& connection);
// The transaction of the connection is committed.
void note_commit(ShimConnection& connection, const Commit& commit, FrameNo frame);
base::Error broken_lock_error(const ShimConnection& connection);
// The error of a transaction whose base has failed, or whose lock was broken.
base::Error base_failure(const ShimConnection& connection);

}  // namespace vfs
