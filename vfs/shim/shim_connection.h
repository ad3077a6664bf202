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
#include "vfs/activity/activity.h"
#include "vfs/lock/connection_lock.h"
#include "vfs/shim.h"
#include "vfs/shim/capture.h"
#include "vfs/shim/connection_table.h"
#include "vfs/shim/failed_commit.h"
#include "vfs/shim/names.h"
#include "vfs/shim/read_level.h"
#include "vfs/shim/replay.h"
#include "vfs/shim/shim_database.h"
#include "vfs/shim/user_checkpoint.h"
#include "vfs/snapshot/memory_map.h"
#include "vfs/snapshot/private_wal.h"
#include "vfs/snapshot/read_pin.h"
#include "vfs/snapshot/self_contained.h"
#include "vfs/snapshot/snapshot.h"

namespace vfs {

// A commit that waits until SQLite has ended the first phase in the other databases of the transaction (other_databases.h).
enum class Postponed : std::uint8_t {
  kNo,
  kFrames,    // SQLite has written them, and will release its write lock
  kUnlocked,  // it has. Our write lock stays, until the second phase of the commit or the end of the snapshot
  kRefused,   // SQLite rolls back
};

// What has led a connection to its database.
enum class OpenedBy : std::uint8_t {
  kNodePath,  // the path of the node's own file
  kUri,       // vfs=hiqlite
  kMapping,
};

// How a file of the lower VFS was opened (vfs/process/moved_file.h).
struct LowerOpening {
  sqlite3_vfs* vfs = nullptr;
  const char* filename = nullptr;  // SQLite keeps it until xClose
  int flags = 0;
};

class ShimConnection final : public Connection {
 public:
  ShimConnection(std::shared_ptr<BoundNode> node, std::shared_ptr<ShimDatabase> database, sqlite3_file* lower,
                 ExecutorMark* mark);
  ~ShimConnection() override = default;

  // --- Connection ---
  // After kDropped no new read can begin either, and it stays so.
  void doom(const base::Error& reason) override;
  bool is_executor() const override { return mark != nullptr; }
  bool is_committing() const override { return committing; }
  const char* kind() const override { return is_executor() ? "executor" : "local connection"; }
  HolderName holder_name() const override { return {activity.ticket()}; }

  [[nodiscard]] bool doomed() const { return doomed_.load(); }
  base::Error doom_reason();
  void clear_doom();
  // Takes the Database away. Called when the node is being unbound and no method is running.
  void cut_off();

  void remember(const base::Error& error);
  base::Error last_error();

  // Errors: kForked, kStopped, kDropped.
  base::Status usable() const;

  const std::shared_ptr<BoundNode> node;   // shared: see BoundNode
  std::shared_ptr<ShimDatabase> database;  // null after cut_off(); use inside a NodeUse
  const base::DatabaseId database_id;
  const std::string name;
  const std::string path;
  const std::uint32_t page_size;
  sqlite3_file* const lower;
  sqlite3_file* wal = nullptr;  // the real -wal, while SQLite has its WAL open; it is only read
  LowerOpening main_opening;
  LowerOpening wal_opening;
  bool file_has_moved = false;        // and the new one is not open yet
  volatile void* shm = nullptr;       // the first region of the real -shm, once it is known to be the node's
  base::Micros files_checked_at = 0;  // 0: not since SQLite has opened the -wal
  base::Micros version_checked_at = 0;
  std::uint32_t stale_version = 0;  // in the -shm; the owner does not update it
  ExecutorMark* const mark;
  Replay* replay = nullptr;  // not null: the mount uses the connection
  std::atomic<bool> committing{false};
  // From SQLITE_FCNTL_PDB. Other connections use it to find theirs (connection_table.h).
  std::atomic<sqlite3*> db{nullptr};
  // How many handles have joined this file through a shared cache and were not refused.
  std::atomic<int> sharers{0};
  // For our busy handler: timeout= of the URI, else commit_timeout_ms; and the end of its present series of calls.
  std::optional<base::Micros> timeout;
  const base::Micros commit_timeout;
  base::Micros busy_deadline = 0;
  const void* busy_invoker = nullptr;  // from SQLITE_FCNTL_BUSYHANDLER

  std::string resettable_path;  // the mapped path, under `hiqlite run --allow-reset`
  OpenedBy opened_by = OpenedBy::kNodePath;
  bool writable = false;           // it was opened for writing
  bool knows_only_sqlite = false;  // by a literal mapping, or failed_commit=open

  // --- reads ---
  ReadPin pin;
  MemoryMap map;
  PrivateWal own;
  Snapshot view;
  base::Index snapshot;  // while the view is open: everything up to this log index is in what the connection reads
  ReadLevel level;
  bool has_barrier = false;  // the running statement has waited for its read level

  // --- locks ---
  std::optional<PipelineMode> mode;  // from the URI
  ConnectionLock lock;
  UserCheckpoint checkpoint;
  Activity activity;

  // --- the write transaction ---
  Tip tip;  // what came with the write lock, without the layers
  WriteClassifier classifier;
  Capture capture;
  base::Bytes joined;          // join()
  std::optional<Fence> fence;  // from the URI
  Postponed postponed = Postponed::kNo;
  bool backup_target = false;  // sqlite3_backup_step() began it
  int changes_before = 0;      // sqlite3_total_changes()
  CommitFailure failure;
  base::LogId last_commit;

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
inline WalFile* wal_file_above(sqlite3_file* lower) {
  return reinterpret_cast<WalFile*>(reinterpret_cast<std::byte*>(lower) - kShimFileSize);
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

// --- first_pragmas.cc -------------------------------------------------------------------------------------------------
// For SQLITE_FCNTL_PRAGMA, whose result it returns.
int obey_first_pragma(ShimConnection& connection, char** arguments);

// --- refusals (refusals.cc) -------------------------------------------------------------------------------------------
// For SQLITE_FCNTL_PRAGMA, before SQLite runs the pragma: changes an argument that would stop replication.
void restrict_pragma(char** arguments);

}  // namespace vfs
