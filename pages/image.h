// DatabaseImage: one database of this node, as the node sees it (R1).
// Real: vfs::Database (a SQLite file, its -wal and wal-index). Simulated: tests/sim (page arrays over Env).
// The loop lane makes all calls, unless a comment says otherwise. No call blocks: the work runs on the apply or
// maintenance lane, and `done` is called on the *loop* lane.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "pages/image_status.h"
#include "pages/sums.h"
#include "pages/tx.h"

namespace pages {

// Reads parts of a chain: TxPart entries as they are in the log, `first` and some of those after it. A chain may be longer
// than the memory, so nobody has all of them at once. Any thread; `done` is called once, on the loop lane.
using PartsDone = std::function<void(base::Result<std::vector<base::SharedBytes>>)>;
using ReadParts = std::function<void(std::uint32_t first, PartsDone done)>;
using StageDone = std::function<void(base::Result<std::uint32_t>)>;

// A transaction to publish. Its entries are as in the log.
struct PublishJob {
  LogId id;  // of the Tx (the final one of a chain)
  TxHeader header;
  base::SharedBytes payload;  // the Tx entry
  ReadParts read_parts = {};  // of a chain (header.part_count > 0); it is empty otherwise
};

// An open write transaction that keeps others from writing (ARCHITECTURE 5.2).
struct Overdue {
  // Env::now(): overdue is a transaction that holds WRITER since before this time.
  base::Micros began_before = 0;
  // Somebody waits for the lease. If false, the transaction is overdue only when somebody waits for WRITER.
  bool lease_is_wanted = false;
  // The time in which the transaction has worked does not count.
  bool only_idle = false;
};

// All pages of a database as they were at one moment, for copies to other nodes and backups. Readers and writers go on beside it.
// It keeps the -wal from being restarted, so do not hold it for long. Any thread, one at a time.
class PageView {
 public:
  virtual ~PageView() = default;                           // ends it
  [[nodiscard]] virtual LogId at() const = 0;              // the last transaction in it
  [[nodiscard]] virtual const PageSums& sums() const = 0;  // hashes, digest and number of the pages
  // kStopped, kDropped: the database has gone in the meantime. kIo, kCorrupt.
  virtual base::Status read(PageNo page, base::MutableByteView out) = 0;
};

// A synced file with all pages of a database, on the file system of the databases.
struct PageFile {
  std::string path;
  std::uint32_t page_size = 0;
  PageSums sums{4096};  // of the bytes in the file
};

// The state that another node has of a database: what differs from the state here.
struct Replacement {
  LogId at;  // the last transaction in it
  std::uint64_t digest = 0;
  PageNo size = 0;
  std::vector<PageNo> pages;  // ascending; the others are right already, or cut off
  std::function<base::Status(PageNo, base::MutableByteView out)> read;  // apply lane; each page once, in order
  std::shared_ptr<const PageFile> file = {};  // instead of `pages`, for a new database; tasks share it
};

class DatabaseImage {
 public:
  virtual ~DatabaseImage() = default;
  // Makes an effective transaction visible here. Call it in log
  // order per database, and only after `done` of the one before.
  // - A local connection made this transaction and still holds WRITER: waits until the connection has published it and
  //   unlocked. If SQLite failed after the commit was allowed, the image publishes the transaction itself.
  // - Another local connection holds WRITER: dooms its transaction, and the job parks until the unlock (R4).
  //
  // Errors: kDiverged (the old image or digest_after is wrong;
  // nothing was published), kIo, kFull (the node tries again later).
  virtual void publish(PublishJob job, std::function<void(base::Status)> done) = 0;
  // Writes the frames of a committed TxPart entry, without a commit mark. publish() of that chain goes on behind them; any other write
  // discards them. Call it while nothing is to be published, and only after `done` of the call before.
  // `done` gets how many parts of that chain are staged. A part other than the next one is ignored.
  // kBusy: try again. After any other error nothing is staged, and publish() does all the work.
  virtual void stage(const base::SharedBytes& part, const StageDone& done) = 0;
  // Discards what is staged, and frees its space. Not while stage() runs.
  virtual void unstage() = 0;
  // Makes everything that is applied durable in SQLite's own files,
  // and records it as base (ARCHITECTURE 7). `done` gets the new base.
  // The caller guarantees that the log is durable up to the applied index, and that it stays so until `done`.
  virtual void sync_point(std::function<void(base::Result<LogId>)> done) = 0;
  // A sync point, then a checkpoint: first PASSIVE for most of the work, then
  // RESTART without waiting. The caller gives the same guarantee as above.
  // `done` is ok also when readers kept the checkpoint from finishing. kBusy: one step of a long checkpoint is done; call it again.
  // kTimeout: open transactions have kept the -wal far above its limit; call it again later.
  virtual void checkpoint(std::function<void(base::Status)> done) = 0;
  // `done` gets a view of the present state. kBusy: writers left no moment for it; try again.
  virtual void view(std::function<void(base::Result<std::shared_ptr<PageView>>)> done) = 0;
  // `done` gets the hashes of the pages here: what a copy need not bring. Of a database that has stopped only when rotten pages are the reason.
  virtual void hashes(std::function<void(base::Result<PageSums>)> done) = 0;
  // Looks at these pages again while nobody writes. Where the bytes are not those of the hash, the hash becomes that of the bytes, so that replace()
  // can mend them, and the database stops as diverged: `done` gets true.
  virtual void recheck(std::vector<PageNo> pages, std::function<void(base::Result<bool>)> done) = 0;
  // Makes the state of another node the one here, as one transaction: readers see the old one or the new one. Mends a database that has diverged.
  // As for publish(): one at a time. Errors: kDiverged (the digest is another one; nothing has changed), kIo, kFull, and those of `read`.
  virtual void replace(Replacement state, std::function<void(base::Status)> done) = 0;
  // Dooms the local transaction that holds WRITER: its further
  // reads and writes of the WAL fail, and so does its commit (R4).
  // A transaction whose commit has begun is not touched, because the log decides its outcome.
  virtual void doom_local_writer(const base::Error& reason) = 0;
  // The same, but only for a transaction of the application that is overdue while somebody waits. (The executor's batches have their own limits.)
  // If it is committed, and its process stands still before it has published it, it is not doomed, but others need not wait for it either.
  // True: that begins with this call.
  virtual bool doom_overdue_writer(const Overdue& overdue, const base::Error& reason) = 0;
  // Refuses new connections and makes open ones fail with kDropped.
  // Removes the files when the last connection is closed.
  virtual void drop(std::function<void(base::Status)> done) = 0;
  // Any thread.
  virtual ImageStatus status() = 0;
  // Nobody uses it, everything is recorded as base, and its files are closed: there is nothing to sync, to look after or to doom. Any thread.
  [[nodiscard]] virtual bool resting() { return false; }
};

// A transaction of the log that the SQLite files may already contain.
// For recovery by digest (ARCHITECTURE 7). In log order, after base.
struct RedoCandidate {
  LogId id;
  std::uint64_t digest_after = 0;
  PageNo size_after = 0;
  std::vector<PageNo> touched;
};

// The content of a database that matches no state known to the log, although this node itself wrote the WAL. After a
// power cut the files may hold transactions that the log has lost (log_sync = "interval_<ms>", ARCHITECTURE 7).
struct AheadOfLog {
  std::uint64_t digest = 0;
  PageNo size = 0;
  std::vector<PageNo> changed;  // every page that may differ from the state after the last candidate
  std::function<base::Status(PageNo, base::MutableByteView out)> read;
};
// Makes the content a transaction of the log, durably, and returns
// its id. If it returns an error, the open fails with that error.
using Adopt = std::function<base::Result<LogId>(const AheadOfLog& content)>;

// Makes and opens the images of one node. Real: vfs/image/images.h. Simulated: tests/sim.
class ImageFactory {
 public:
  virtual ~ImageFactory() = default;
  // Creates the files durably. Apply lane, which may block. Replaces a file that an unfinished create left.
  virtual base::Result<std::unique_ptr<DatabaseImage>> create(const CreateDatabase& create, LogId id) = 0;
  // Makes `file` the database `name` with base `at`, durably, by renaming it. No files have that name. Apply lane.
  virtual base::Result<std::unique_ptr<DatabaseImage>> place(const std::string& name, DatabaseId /*db*/, LogId /*at*/,
                                                             const PageFile& /*file*/) {
    return base::make_error(base::Code::kRefused, "database " + name + " cannot be made from a file");
  }
  // Removes what place() has left of each database that is not in `keep` (sorted) and has an id above `after`. Apply lane.
  virtual base::Status remove_placed(const std::vector<std::string>& /*keep*/, DatabaseId /*after*/) {
    return base::ok();
  }
  // Opens a database at start-up, or on the apply lane one that place() has left; see vfs::Database::open.
  // Afterwards status().applied is its position in the log.
  // kForeignWrite: the log does not know the content. But if the content
  // may be ahead of the log and `adopt` is not empty, `adopt` decides.
  virtual base::Result<std::unique_ptr<DatabaseImage>> open(const std::string& name, DatabaseId db,
                                                            std::uint32_t page_size,
                                                            const std::vector<RedoCandidate>& candidates,
                                                            const Adopt& adopt) = 0;
  // At start-up: renames the files of a database that is not open, durably.
  // `suffix` is added to their names. Files that do not exist are skipped.
  virtual base::Status set_aside(const std::string& name, const std::string& suffix) = 0;
  // The base that the last sync point recorded. Recovery needs the
  // redo candidates after it. kNotFound: no such database here.
  virtual base::Result<LogId> recorded_base(const std::string& name) = 0;
};

}  // namespace pages
