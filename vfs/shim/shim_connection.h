// ShimConnection: what the shim knows about one open file of a replicated
// database: its Database, its locks, and the transaction that is being captured.
// xOpen and xClose of the main file create and destroy it; the object of its WAL file
// shares it. All members belong to the thread that is inside SQLite with this connection
// (SQLite's own mutex keeps others out), except doom(), which any thread may call.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/sqlite.h"
#include "vfs/shim.h"
#include "vfs/shim/capture.h"
#include "vfs/shim/connection_table.h"
#include "vfs/shim/failed_commit.h"
#include "vfs/shim/names.h"
#include "vfs/shim/read_level.h"
#include "vfs/shim/shim_database.h"
#include "vfs/shim/writer_queue.h"
#include "vfs/snapshot/private_wal.h"
#include "vfs/snapshot/read_pin.h"
#include "vfs/snapshot/snapshot.h"
#include "vfs/snapshot/write_guess.h"

namespace vfs {

enum class WriterHold : std::uint8_t {
  kNone,
  kEarly,   // it has the turn, because we expect SQLite to ask for its write lock next
  kLeased,  // a write transaction
};

// A commit that waits until SQLite has ended the first phase in the other databases of the transaction (other_databases.h).
enum class Postponed : std::uint8_t {
  kNo,
  kFrames,    // SQLite has written them, and will release its write lock
  kUnlocked,  // it has. The turn stays, until the second phase of the commit or the end of the snapshot
  kRefused,   // SQLite rolls back
};

// What we know about the explicit transactions of one connection, and about the one that is open (read_turn.cc).
struct ReadTurn {
  int expected = 0;         // above 0: the next one will probably write soon after its first read
  base::Micros began = 0;   // when the open one began to read; 0: none is open
  bool reserved = false;    // WRITER is reserved for it
  bool wrote = false;       // this transaction has asked for WRITER
  bool wrote_last = false;  // the transaction before it did, explicit or not
};

// How a file of the lower VFS was opened (vfs/process/moved_file.h).
struct LowerOpening {
  sqlite3_vfs* vfs = nullptr;
  const char* filename = nullptr;  // SQLite keeps it until xClose
  int flags = 0;
};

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
  sqlite3_file* wal = nullptr;  // the real -wal, while SQLite has its WAL open; it is only read
  LowerOpening main_opening;
  LowerOpening wal_opening;
  bool file_has_moved = false;  // and the new one is not open yet
  ExecutorMark* const mark;
  std::atomic<bool> committing{false};
  // From SQLITE_FCNTL_PDB. Other connections use it to find theirs (connection_table.h).
  std::atomic<sqlite3*> db{nullptr};
  // How many handles have joined this file through a shared cache and were not refused.
  std::atomic<int> sharers{0};
  base::Micros busy_timeout = 0;  // for our busy handler

  bool writable = false;           // it was opened for writing
  bool knows_only_sqlite = false;  // by a literal mapping, or failed_commit=open

  ReadPin pin;
  PrivateWal own;
  Snapshot view;
  base::Index snapshot;  // while the view is open: everything up to this log index is in what the connection reads
  ReadTurn read_turn;
  WriteGuess guess;
  ReadLevel level;
  std::optional<PipelineMode> mode;        // from the URI
  std::shared_ptr<BlindStatements> blind;  // once it was needed
  WriterHold writer = WriterHold::kNone;
  Tip turn;  // what came with the turn, without the layers
  Postponed postponed = Postponed::kNo;
  bool passed_on = false;         // the commit has ended the turn; SQLite still has its write lock
  int early_refusal = SQLITE_OK;  // the turn was asked for early, and this is the answer for SQLite
  bool backup_target = false;     // of the open transaction: sqlite3_backup_step() began it
  bool was_busy = false;          // its last write lock
  bool committed_much = false;    // its last commit was more than the -wal may have, and no checkpoint came since
  bool holds_checkpoint = false;  // the virtual CKPT lock
  base::LogId last_commit;
  CommitFailure failure;
  base::Micros refused_at = 0;     // when a lease was last refused; 0: not since the last grant
  bool overdue = false;            // refused for longer than a busy timeout should have lasted
  base::Micros busy_deadline = 0;  // for the present series of calls of the busy handler
  bool busy_at_owner = false;      // WRITER is taken, and the owner of the node knows by whom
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
// Returns what to tell SQLite. With a shared cache SQLite asks twice: it looks for a file with the first answer, and gives its own the second.
// The second has a doubled slash, so no cache is ever shared (docs/internals/sqlite.md, "Names and opening").
std::string note_resolved(const std::string& path, OpenRequest request);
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
// Lets the others write, although SQLite may still have its write lock. Idempotent.
void end_turn(ShimConnection& connection);
// Before the snapshot of a statement that is expected to write: takes the turn. If that fails, lock_writer() will say why.
std::optional<Tip> take_early_turn(ShimConnection& connection);
// The guess was wrong. Idempotent.
void drop_early_turn(ShimConnection& connection);
// The transaction is surely in no log, and has lost its lease. Takes the turn again, as long as no other transaction has come first:
// kLeaseLost then.
base::Status renew_turn(ShimConnection& connection, base::Micros deadline);
// Before a transaction reads that will probably write: waits, at most for `patience`, until it could write. The node then keeps the lease
// for a moment (Leases::kRetry), so that nobody makes old what the transaction reads. Nothing: somebody else has written all the time, or no
// leader has answered.
std::optional<Tip> look_at_tip(ShimConnection& connection, base::Micros patience);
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
// before_read() and after_read() surround a snapshot. before_read() may sleep until it is this connection's turn to write, and
// then returns the state on which to begin.
std::optional<Tip> before_read(ShimConnection& connection);
void after_read(ShimConnection& connection);
// The transaction asks for WRITER.
void read_wants_to_write(ShimConnection& connection);

// --- first_pragmas.cc -------------------------------------------------------------------------------------------------
// For SQLITE_FCNTL_PRAGMA, whose result it returns.
int obey_first_pragma(ShimConnection& connection, char** arguments);

// --- refusals (refusals.cc) -------------------------------------------------------------------------------------------
// For SQLITE_FCNTL_PRAGMA, before SQLite runs the pragma: changes an argument that would stop replication.
void restrict_pragma(char** arguments);

}  // namespace vfs
