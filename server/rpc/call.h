// Call: a request to a node, as bytes for the process that owns the
// node (docs/internals/formats.md, "Service"), and the contents of the replies.
// Callers: SQL functions, the command line, and server/service/service.cc, which answers. Value types, any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "exec/request.h"
#include "vfs/read_level.h"

namespace rpc {

enum class Op : std::uint8_t {
  kStatus = 1,       // -> JSON
  kExecute = 2,      // text: database (empty: the owner's filename_db), timeout, request (exec/request.h) -> Executed
  kWaitHealthy = 3,  // timeout -> (nothing)
  kTransfer = 4,     // number: node (0: best), timeout -> number: leader
  kDrop = 5,         // text: database, timeout -> (nothing)
  kBarrier = 6,      // timeout -> number: index
  kWaitIndex = 7,    // number: index, timeout -> (nothing)
  kSnapshot = 8,     // -> number: index
  kCompact = 9,      // number: entries to keep -> number: index
  kBootstrap = 10,   // number: 1 to do it, 0 to explain it -> text
  kRaft = 11,        // -> JSON
  kConfig = 12,      // -> JSON array of rows
  kEvents = 13,      // number: since -> JSON array
  kMember = 14,      // timeout, request: what to change (node/cluster/member_order.h) -> (nothing)
  // Locks and topics belong to who asks: a connection of the owner's process, or a client of the socket.
  kApply = 15,        // timeout, request: a command (cache/command.h) -> value
  kCacheGet = 16,     // text: cache, key -> Found
  kCacheTtl = 17,     // text: cache, key -> value: ms left; NULL: it does not expire, or is not there
  kCounterGet = 18,   // text: counter -> value
  kLock = 19,         // text: lock, number: ttl in ms (0: none), timeout: of the answer, wait -> value: token or NULL
  kLockCheck = 20,    // text: lock, number: token, timeout -> number: 1 when it is held with this token
  kListen = 21,       // text: topic -> (nothing)
  kUnlisten = 22,     // text: topic -> (nothing)
  kPoll = 23,         // wait -> JSON, or nothing: no message came
  kStopWaiting = 24,  // ends the kLock or kPoll that waits -> (nothing)
  kCaches = 25,       // -> JSON array
  kEntries = 26,      // text: cache (empty: the counters), number: where to go on (0: begin) -> JSON: rows, next
  kLocks = 27,        // -> JSON array
  kTopics = 28,       // -> JSON array
  // For attached processes (vfs/process/attached.h); contents: server/rpc/attached_call.h. A write transaction belongs to the client of the socket.
  kDatabase = 29,        // text: database -> its id and page size
  kCreateDatabase = 30,  // timeout, request: the entry -> number: id
  kCheckpoint = 31,      // text: database -> (nothing)
  kBeginWrite = 32,      // text: database, number: its id, wait -> state and lease
  kRenewLease = 33,      // wait -> state and lease
  kNewWal = 34,          // number: salts of the new WAL header -> (nothing)
  kCommit = 35,          // timeout, request: transaction and page hashes -> outcome
  kPart = 36,            // timeout, request: a part of it -> (nothing)
  kAbortChain = 37,      // request: the end of its parts -> (nothing)
  kNewOrigin = 38,       // -> origin
  kEndWrite = 39,        // -> (nothing)
  // With an empty text it reserves nothing, and only waits as an explicit transaction does before its first read.
  kExpectWrite = 40,  // text: database, number: its id, wait -> number: 1 when nobody else may write for a moment
  // server/service/backup/backups.h
  kBackup = 41,        // text: target or "" -> text: its id
  kBackups = 42,       // text: target or "" -> JSON array
  kRestore = 43,       // text: JSON with what and as what -> JSON
  kVerifyBackup = 44,  // text: id, "latest" or "<target>:latest" -> text: what was checked
  kDeleteBackup = 45,  // text: id or "cluster:<id>" -> (nothing)
  kDatabases = 46,     // number: where to go on (0: begin) -> JSON: rows, next
  // For processes of other hosts (server/service/remote_service.h); the others read the files themselves.
  kQuery =
      47,  // text: database, number: index to have applied, timeout, request with one SELECT, key: how fresh -> JSON rows, one on each line
  // The key/value store; contents: server/rpc/kv_call.h
  kKvPut = 48,   // request: options and value, key -> (nothing)
  kKvGet = 49,   // request: options, key -> value; NULL: there is none
  kKvScan = 50,  // text: prefix, key: the last one that is known (empty: begin) -> rows
  // For an attached process whose kCommit the former owner did not answer.
  kResumeCommit = 51,  // text: database, timeout, request: as for kCommit -> outcome
  kBackupRanges = 52,  // text: target or "" -> JSON array (server/service/backup/backups.h)
  // For attached processes with private WALs. kEndWrite, kNewOrigin, kPart and kAbortChain serve them too.
  kTakeTurn = 53,    // text: database, number: its id, timeout, request: the wish, wait -> ticket and tip
  kTip = 54,         // text: database -> ticket (none) and tip
  kAwaitGroup = 55,  // text: database, number: group, timeout -> number: 1 when it is committed
  kJoinGroup = 56,   // timeout, request: the change -> what became of it
  kFindCommit = 57,  // request: the commit that a former owner did not answer -> outcome
  // kApply for an attached process, which may outlive the owner (ext/owner_writes.h). The ticket is in `key`.
  kReserveCommand = 58,  // timeout -> ticket
  kApplyReserved = 59,   // timeout, request: a command, key -> value
  kFindCommand =
      60,  // the same, for the next owner -> what kApplyReserved would have answered; kNotFound: it is absent
  // kBarrier and kWaitIndex, which also wait for a database that has stopped (server/rpc/wait_readable.h).
  kWaitReadable = 61,  // text: databases, number: index, timeout -> number: index
  kTruncateWal = 62,   // for attached processes. text: database -> (nothing); kBusy: a transaction needs the -wal
  // Waits as vfs::Gate::freshen(). A request is a read of caches or counters, which the same node then answers.
  kFreshen = 63,  // text: database or kNoDatabase, key: read level, timeout, request -> its reply; without one: Fresh
  // server/activity/
  kActivity = 64,       // -> JSON: activity, missing
  kSlowLog = 65,        // -> JSON: slow_log, missing
  kCancel = 66,         // text: id -> number: 1 when it is cancelled
  kShareActivity = 67,  // for attached processes. text: JSON; with the descriptor of a table -> (nothing)
  kNoteSlow = 68,       // for attached processes. text: a row of the slow log -> (nothing)
  // server/rpc/find_database.h
  kFindDatabase = 69,  // text: database, number: purpose, timeout -> its presence
};
inline constexpr Op kLastOp = Op::kFindDatabase;
// No database has this name, so a wait for it concerns only the log.
inline constexpr char kNoDatabase[] = "/";

// Only the arguments that the operation has are sent.
struct Call {
  Op op = Op::kStatus;
  std::string text;
  std::uint64_t number = 0;
  std::uint32_t timeout_ms = 0;
  base::Bytes request;
  std::string key;
  std::uint32_t wait_ms = 0;
  bool once =
      false;  // not sent: the request has an idempotency key, so another node may get it when the answer is lost (ext/remote.h)
};
Call freshen_call(const std::string& database, const vfs::ReadLevel& level, std::uint32_t timeout_ms);
// Whether the operation reads caches or counters, so that it may be the request of kFreshen.
bool reads_shared_state(Op op);
// Whether a call whose answer was lost may be sent again.
bool may_repeat(const Call& call);
// The error to report for a call whose last attempt failed with `last`. `lost`: an earlier attempt got no answer, and a write may still count.
// A call that changes nothing has no unknown outcome: it ends with kTimeout.
base::Error final_error(const Call& call, const std::optional<base::Error>& lost, const base::Error& last);
base::Bytes encode(const Call& call);
base::Result<Call> decode_call(base::ByteView bytes);  // kProtocol; hostile input (R18)

// The replies. Those of the other operations are a JSON text, or empty. Errors of the decoders: kProtocol.
struct Executed {
  base::Index committed;   // 0: nothing changed
  bool rows_lost = false;  // committed, but the leader that had the rows is gone
  base::Bytes answer;      // exec/request.h
};
base::Bytes encode(const Executed& executed);
base::Result<Executed> decode_executed(base::ByteView bytes);
// The answer for the caller of `request`. When there should be rows but they are lost: exec::without_results().
base::Result<exec::Answer> answer_in(base::ByteView reply, const exec::Request& request);
base::Bytes encode_number(std::uint64_t number);
base::Result<std::uint64_t> decode_number(base::ByteView bytes);
base::Bytes encode_value(const base::Value& value);
base::Result<base::Value> decode_value(base::ByteView bytes);
struct Found {
  base::Value value;  // NULL: a miss
  base::Index seen;   // at a miss: what the owner's databases have, at least (cache::Put::seen)
};
base::Bytes encode(const Found& found);
base::Result<Found> decode_found(base::ByteView bytes);
struct Fresh {
  base::Index decided;    // every acknowledged write that the level promises is at or below it
  base::Micros left = 0;  // vfs::Gate::fresh_for()
};
base::Bytes encode(const Fresh& fresh);
base::Result<Fresh> decode_fresh(base::ByteView bytes);

}  // namespace rpc
