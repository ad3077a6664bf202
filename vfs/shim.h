// The VFS `hiqlite`: registers it, and maps names to databases.
// SQL threads. ARCHITECTURE 5 describes how a commit works.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "vfs/gate.h"
#include "vfs/pipeline/fence.h"
#include "vfs/shim/shim_database.h"

struct sqlite3_api_routines;
struct sqlite3_vfs;

namespace vfs {

class ActivityBoard;

// One node of this process, as the shim sees it. There may be several (URI parameter node=<id>).
struct NodeBinding {
  base::NodeId id;
  std::string data_dir;  // absolute, real path
  Gate* gate = nullptr;
  // The open database of that name, or null. Its holders share it, until unbind_node() returns at the latest.
  std::function<std::shared_ptr<ShimDatabase>(const std::string& name)> find;
  // Makes a plain file of the database as it was at a time, and returns its path, which ends in kPastSuffix. Empty: this process cannot.
  std::function<base::Result<std::string>(const std::string& name, const std::string& at)> past = {};
  std::shared_ptr<ActivityBoard> activity = nullptr;  // shared with the connections. Null: nobody looks at them
};

// The VFS below ours, "unix". kRefused: the default VFS is neither that nor the stand-in of `hiqlite run` (ext/preload/stand_in.c).
base::Result<sqlite3_vfs*> lower_vfs(const sqlite3_api_routines* api);
// Registers the VFS over the process's default unix VFS, not as the
// default. Idempotent. kRefused: the default VFS is another one.
base::Status register_vfs();
// For hql_default_vfs(0/1, ...). Plain paths stay plain files, except
// those that `replicated` names (vfs/mapped/mappings.h). kArgument.
base::Status set_default_vfs(bool on, const std::vector<std::string>& replicated = {});
void bind_node(NodeBinding binding);
// Waiters and new calls fail with kStopped. Returns when no SQL thread is inside a shim method that uses the node.
void unbind_node(base::NodeId id);
// Sets the function that starts a node when a name is opened with vfs=hiqlite
// and no node runs. It follows the rules of hql_start(). ext/ sets it.
void set_autostart(std::function<base::Status()> start);

// Marks the executor's connections. The entry of a transaction carries the requests of its batch (ARCHITECTURE 5.3).
struct ExecutorMark {
  std::function<std::vector<pages::RequestRecord>()> requests;  // called when the commit is held
  bool migrates = false;                                        // LockRequest::migrates, for the batch that runs
};
// While it exists, connections that this thread opens are marked as the executor's.
class ExecutorScope {
 public:
  explicit ExecutorScope(ExecutorMark* mark);
  ~ExecutorScope();
  ExecutorScope(const ExecutorScope&) = delete;
  ExecutorScope& operator=(const ExecutorScope&) = delete;
};
bool executor_opens();  // whether this thread is inside such a scope

// The last error of ours on this thread (hql_last_error()), and that of one connection (sqlite3*).
// SQLite does not keep the text of a VFS: after a failed COMMIT, sqlite3_errmsg() has SQLite's own sentence, and the
// extended code has our number. The text is here, in the VFS's xGetLastError, and once in the host's sqlite3_log().
base::Error last_error();
bool has_last_error();
void set_last_error(const base::Error& error);
void clear_last_error();
// If the last failure of this thread was SQLITE_BUSY for the write lock: why, with the holder if that is known. Else "".
// It is no last error, because the busy handler may still get the lock.
const std::string& last_busy_reason();
// Only its end, as ActivityBoard::holder_of() says it.
std::string last_lock_holder();
void set_busy_reason(std::string reason);
// A new write begins. HQL_COMMITTED of an earlier one is cleared, because the program would take it for this one's.
void forget_committed_error();
// How often the last error of this thread was set or cleared.
std::uint64_t error_count();
// Call it when the process ends: no more errors go to the host's
// log callback, because that may use something that is gone.
void forget_host_log();
// The last error on a connection of ours, from any thread. Its message is empty when there was none.
base::Error last_error_of(void* db);
// SQLite's own code if it has one, else that from the table: primary | (number << 8).
int code_of(const base::Error& error);

// Describes the main database of a connection. `db` is a sqlite3*.
struct ConnectionInfo {
  bool managed = false;
  base::NodeId node;
  std::string data_dir;  // of the node; a later node may have the same id
  base::DatabaseId database;
  std::string name;
  bool holds_writer = false;
  base::LogId last_commit;  // of this connection
  // The last published transaction when its write transaction began. The executor's is computed on exactly that one.
  base::LogId last_seen;
  std::optional<Fence> fence = {};  // of its URI, or of the launcher
};
ConnectionInfo connection_info(void* db);
// The handle has open read transactions on replicated databases, and everything up to this log index is in what they
// read. {}: it has none. `db` is a sqlite3*; the caller is inside a call of it.
base::Index snapshot_of(void* db);
// The names of the replicated databases that the handle has open, as main or attached. `db` is a sqlite3*.
std::vector<std::string> databases_of(void* db);
// Whether the handle has an open write transaction on the replicated database `name`,
// as main or attached. `db` is a sqlite3*; the caller is inside a call of it.
bool writes_to(void* db, const std::string& name);
// The same for any replicated database.
bool writes_to_any(void* db);
// The SQLite file `path` was copied into the main database of `db`. So a mapping of that path hides nothing.
void note_import(void* db, const std::string& path);
// How fresh the reads of the main database are. Nothing: it is not replicated. `db` is a sqlite3*; the caller is inside a call of it.
std::optional<ReadLevel> read_level_of(void* db);
// hql_consistency(): how fresh the reads of the main database are (vfs/read_level.h), from the next transaction on. `level` empty: as it is.
// Returns the level. `db` is a sqlite3*; the caller is inside a call of it. kArgument: no level, or the main database is not replicated.
base::Result<std::string> set_read_level(void* db, const std::string& level);
// What the open write transaction on the main database carries for the shared state (pages::TxHeader::joined). Replaces
// what an earlier call gave, and ends with the transaction. `db` is a sqlite3*; the caller is inside a call of it.
// Errors, which change nothing: kTooLarge (pages::kJoinedBytesMax); kMisuse: no such transaction could carry them.
base::Status join(void* db, base::Bytes joined);

// Makes the open of a connection fail when its name says vfs=hiqlite, or is in
// a data directory of ours, and yet its VFS is another one (ARCHITECTURE 3).
base::Status check_opened(void* db);
// The main file of a new connection that may write, if it is not replicated although `hiqlite` is the default VFS.
// Otherwise empty. Each file is returned only the first time that it is opened.
std::string unreplicated_file(void* db);

}  // namespace vfs
