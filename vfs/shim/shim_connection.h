// ShimConnection: what the shim knows about one open file of a replicated
// database: its Database, its locks, and the transaction that is being captured.
// xOpen and xClose of the main file create and destroy it; the object of its WAL file
// shares it. All members belong to the thread that is inside SQLite with this connection
// (SQLite's own mutex keeps others out), except doom(), which any thread may call.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/sqlite.h"
#include "vfs/process/mapped_index.h"
#include "vfs/shim.h"
#include "vfs/shim/capture.h"
#include "vfs/shim/connection_table.h"
#include "vfs/shim/names.h"
#include "vfs/shim/read_level.h"
#include "vfs/shim/shim_database.h"
#include "vfs/shim/writer_queue.h"

namespace vfs {

enum class WriterHold : std::uint8_t {
  kNone,
  kLocal,   // without a lease, and writes no frame: to recover a torn header, or for a checkpoint with nothing to do
  kLeased,  // a write transaction
};

// What we know about the explicit transactions of one connection, and about the one that is open (read_turn.cc).
struct ReadTurn {
  int expected = 0;          // above 0: the next one will probably write soon after its first read
  base::Micros began = 0;    // when the open one began to read; 0: none is open
  bool reserved = false;     // WRITER is reserved for it
  bool looks_again = false;  // others have written meanwhile, so SQLite will release the read lock and begin again
  bool wrote = false;        // this transaction has asked for WRITER
  bool wrote_last = false;   // the transaction before it did, explicit or not
};

// The first copy of SQLite's WalIndexHdr. Every commit changes it.
using WalIndexBytes = std::array<unsigned char, 48>;

class ShimConnection final : public Connection {
 public:
  ShimConnection(std::shared_ptr<BoundNode> node, ShimDatabase& database, sqlite3_file* lower, ExecutorMark* mark);
  ~ShimConnection() override = default;

  // --- Connection ---
  // After kDropped no new read can begin either, and it stays so.
  void doom(const base::Error& reason) override;
  bool is_executor() const override { return mark != nullptr; }
  bool is_committing() const override { return committing; }
  bool others_wait() override { return queue->is_waited_for(); }
  const char* kind() const override { return is_executor() ? "executor" : "local connection"; }

  [[nodiscard]] bool doomed() const { return doomed_.load(); }
  base::Error doom_reason();
  void clear_doom();
  // Takes the Database away. Called when the node is being unbound and no method is running.
  void cut_off();

  void remember(const base::Error& error);
  base::Error last_error();

  // Errors: kForked, kStopped, kDropped.
  base::Status usable() const;

  const std::shared_ptr<BoundNode> node;  // shared: see BoundNode
  ShimDatabase* database;                 // null after cut_off(); use inside a NodeUse
  const base::DatabaseId database_id;
  const std::string name;
  const std::string path;
  const std::uint32_t page_size;
  const std::shared_ptr<WriterQueue> queue;  // shared with the other connections of the database
  sqlite3_file* const lower;
  sqlite3_file* wal = nullptr;  // the lower file of its WAL, while SQLite has it open
  ExecutorMark* const mark;
  std::atomic<bool> committing{false};
  // From SQLITE_FCNTL_PDB. Other connections use it to find theirs (connection_table.h).
  std::atomic<sqlite3*> db{nullptr};
  // How many handles have joined this file through a shared cache and were not refused.
  std::atomic<int> sharers{0};
  base::Micros busy_timeout = 0;  // for our busy handler

  unsigned read_locks = 0;  // bit i: READ(i) held shared
  base::Index snapshot;     // while one is held: everything up to this log index is in what the connection reads
  ReadTurn read_turn;
  ReadLevel level;
  std::optional<WalIndexBytes> fresh_header;  // freshen() has waited, and SQLite is to look at this header now
  WriterHold writer = WriterHold::kNone;
  Writeback writeback;             // of its open transaction
  bool committed_much = false;     // its last commit was more than the -wal may have, and no checkpoint came since
  bool holds_checkpoint = false;   // the virtual CKPT lock
  bool checkpoint_writes = false;  // WRITER belongs to that lock; SQLite takes it only for some checkpoints
  Grant grant;
  base::LogId committed_in_hold;  // {}: nothing was committed since WRITER was taken
  // Of the transaction that has WRITER. Then a doom does not say that it failed: the snapshot or drop that doomed it may come after it in the log.
  bool outcome_unknown = false;
  base::LogId last_commit;
  bool lost_write = false;  // the next lock call must report it
  base::Error lost_write_cause;
  bool wal_header_synced = false;            // and nothing was written to the WAL since
  base::Micros refused_at = 0;               // when a lease was last refused; 0: not since the last grant
  bool overdue = false;                      // refused for longer than a busy timeout should have lasted
  base::Micros busy_deadline = 0;            // for the present series of calls of the busy handler
  bool busy_at_owner = false;                // WRITER is taken, and the owner of the node knows by whom
  volatile const void* wal_index = nullptr;  // region 0, once mapped
  MappedIndex mapped;
  Capture capture;
  base::Bytes joined;  // join(); of the transaction that has WRITER

 private:
  std::atomic<bool> doomed_{false};
  std::atomic<bool> dropped_{false};
  base::Mutex mutex_;
  base::Error doom_reason_ GUARDED_BY(mutex_);
  base::Error last_error_ GUARDED_BY(mutex_);
};

// --- files (shim_file.cc, wal_file.cc) --------------------------------------------------------------------------------
// The objects that SQLite allocates (szOsFile bytes). Our part comes first, the lower VFS's part follows.
struct MainFile {
  sqlite3_file base;
  ShimConnection* connection;
};
struct WalFile {
  sqlite3_file base;
  ShimConnection* connection;  // belongs to the main file, which is closed later
};
inline constexpr int kShimFileSize = (static_cast<int>(sizeof(MainFile)) + 15) / 16 * 16;
static_assert(sizeof(WalFile) <= kShimFileSize);
inline sqlite3_file* lower_of(sqlite3_file* file) {
  return reinterpret_cast<sqlite3_file*>(reinterpret_cast<std::byte*>(file) + kShimFileSize);
}

// The connection of a main file of ours. Null for every other file.
ShimConnection* connection_of(sqlite3_file* file);
// The connection of a schema ("main") of a sqlite3*. Null when
// it is not a replicated database. Any thread that may use `db`.
ShimConnection* connection_of(sqlite3* db, const char* schema);

const sqlite3_io_methods* main_file_methods();
// xFullPathname has made `path` from a name that asked for `request`. open_main_file(path) may follow on this thread.
// If SQLite does not read names as URIs, `path` comes without its parameters.
void note_resolved(std::string path, OpenRequest request);
// In open_file.cc. `file` gets methods only on SQLITE_OK. A main file
// that is not ours becomes the lower VFS's own object, unchanged.
int open_main_file(sqlite3_vfs* lower, const char* filename, sqlite3_file* file, int flags, int* out_flags);
int open_wal_file(sqlite3_vfs* lower, const char* filename, sqlite3_file* file, int flags, int* out_flags,
                  ShimConnection& connection);

// --- the virtual locks (writer_lock.cc) -------------------------------------------------------------------------------
int lock_writer(ShimConnection& connection);
// The node could not do it in time (kNoQuorum). A busy handler will ask again and again, but to wait as long each time would help nobody.
void note_refusal(ShimConnection& connection, const base::Error& error);
// Until when to wait for an answer of the cluster: commit_timeout_ms, or only briefly after a refusal.
base::Micros answer_deadline(const ShimConnection& connection);
void unlock_writer(ShimConnection& connection);
// The lease of the connection's write transaction has ended before its commit. Takes a new one, as long as no other transaction has come first:
// kLeaseLost then.
base::Status renew_lease(ShimConnection& connection, base::Micros deadline);
// Before a transaction reads that will probably write: waits, at most for `patience`, until this node has the lease and all that was committed
// before it. The node then keeps the lease for a moment (Leases::kRetry), so that nobody makes old what the transaction reads. False: somebody
// else has written all the time, or no leader has answered.
bool fetch_lease(ShimConnection& connection, base::Micros patience);
// The connection has given its read lock back.
void read_ended(const ShimConnection& connection);
// For how long a writer wanted to sleep that now begins to read again; 0: there was no sleep, or it is over.
base::Micros owed_sleep(const ShimConnection& connection);
int lock_checkpoint(ShimConnection& connection);
void unlock_checkpoint(ShimConnection& connection);
// The busy handler of our connections. `context` is the sqlite3*.
int busy_handler(void* context, int count) noexcept;
// Called by xSleep on this thread after WRITER was busy: sleeps until it is
// this thread's turn. Returns what the caller has to sleep instead, or besides.
int sleep_in_queue(int microseconds);
// Call it when the connection closes: no thread waits for it any more.
void forget_waiter(const ShimConnection& connection);

// --- transactions that read first and write later (read_turn.cc) ----------------------------------------------------------
// Zeros while the wal-index is not mapped.
WalIndexBytes wal_index_header(const ShimConnection& connection);
// before_read() and after_read() surround SQLite's read lock. before_read() may sleep until it is this connection's
// turn to write. False: SQLite must look at the WAL again before it takes the lock.
bool before_read(ShimConnection& connection);
void after_read(ShimConnection& connection);
// The transaction asks for WRITER.
void read_wants_to_write(ShimConnection& connection);

// --- the held commit (held_commit.cc) ---------------------------------------------------------------------------------
// Makes the WAL file long enough for `frame`. kFull, kIo: nothing was written.
base::Status make_room(const ShimConnection& connection, std::uint32_t frame);
// Both parts of the commit frame have arrived. Proposes the transaction and waits. If
// it is committed, writes what the WAL still needs of the frame. Returns a SQLite code.
int commit_held_frame(ShimConnection& connection, sqlite3_file* wal, base::ByteView page);
// Turns the code of an operation on the WAL into the one to return. After the commit
// was allowed, every error is HQL_COMMITTED, so that nobody runs the transaction
// again. An earlier error, where drivers ignore the code, is noted as a lost write.
int wal_code(ShimConnection& connection, int code);
// Call it after WRITER was used. If SQLite has not published a transaction that was allowed, reports kCommitted.
void check_published(ShimConnection& connection);

// --- refusals (refusals.cc) -------------------------------------------------------------------------------------------
// An error if another database of this connection has an open write
// transaction, which could not commit together with this one.
base::Status check_single_database(ShimConnection& connection);
// For SQLITE_FCNTL_PRAGMA, before SQLite runs the pragma: changes an argument that would stop replication.
void restrict_pragma(char** arguments);
// Whether a statement of the connection asked for the checkpoint, and not the hook for automatic checkpoints.
bool checkpoint_by_statement(sqlite3* db);
// Whether the running commit is inside sqlite3_reset() or sqlite3_finalize()
// of a statement whose row was already read, or inside sqlite3_blob_close().
bool commit_in_reset(sqlite3* db);

}  // namespace vfs
