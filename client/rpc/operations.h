// The one table of what a client can ask of a node. Codec, client and service all read it, and no property has a default.
// docs/internals/formats.md, "Service", says what the arguments and the reply of each operation mean. Value types, any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/permission.h"

// X(number, Op, name, Effect, Repeat, Callers, base::Permission, Handler, arguments)
// clang-format off
#define HQL_OPERATIONS(X) \
  X(1,  kStatus,         "status",          kNone,        kAlways,      kAnywhere,   kStatus,    kNode,     0) \
  X(2,  kExecute,        "execute",         kWrites,      kWithKey,     kAnywhere,   kExecute,   kNode,     kText|kTimeout|kRequest) \
  X(3,  kWaitHealthy,    "wait healthy",    kNone,        kAlways,      kAnywhere,   kStatus,    kNode,     kTimeout) \
  X(4,  kTransfer,       "transfer",        kActs,        kNever,       kAnywhere,   kLeaderOps, kNode,     kNumber|kTimeout) \
  X(5,  kDrop,           "drop",            kWrites,      kNever,       kAnywhere,   kAll,       kNode,     kText|kTimeout) \
  X(6,  kBarrier,        "barrier",         kWaits,       kAlways,      kAnywhere,   kQuery,     kNode,     kTimeout) \
  X(7,  kWaitIndex,      "wait index",      kWaits,       kAlways,      kAnywhere,   kQuery,     kNode,     kNumber|kTimeout) \
  X(8,  kSnapshot,       "snapshot",        kNone,        kAlways,      kAnywhere,   kSnapshot,  kNode,     0) \
  X(9,  kCompact,        "compact",         kNone,        kAlways,      kAnywhere,   kSnapshot,  kNode,     kNumber) \
  X(10, kBootstrap,      "bootstrap",       kActs,        kNever,       kSameHost,   kAll,       kNode,     kNumber) \
  X(11, kRaft,           "raft",            kNone,        kAlways,      kAnywhere,   kStatus,    kNode,     0) \
  X(12, kConfig,         "config",          kNone,        kAlways,      kAnywhere,   kAll,       kNode,     0) \
  X(13, kEvents,         "events",          kNone,        kAlways,      kAnywhere,   kStatus,    kNode,     kNumber) \
  X(14, kMember,         "member",          kWrites,      kNever,       kAnywhere,   kRemove,    kNode,     kTimeout|kRequest) \
  X(15, kApply,          "apply",           kWrites,      kNever,       kAnywhere,   kExecute,   kShared,   kTimeout|kRequest) \
  X(16, kCacheGet,       "cache get",       kReadsCaches, kAlways,      kAnywhere,   kQuery,     kShared,   kText|kKey) \
  X(17, kCacheTtl,       "cache ttl",       kReadsCaches, kAlways,      kAnywhere,   kQuery,     kShared,   kText|kKey) \
  X(18, kCounterGet,     "counter get",     kReadsCaches, kAlways,      kAnywhere,   kQuery,     kShared,   kText) \
  X(19, kLock,           "lock",            kWrites,      kReconnected, kAnywhere,   kExecute,   kShared,   kText|kNumber|kTimeout|kWait) \
  X(20, kLockCheck,      "lock check",      kWaits,       kAlways,      kAnywhere,   kQuery,     kShared,   kText|kNumber|kTimeout) \
  X(21, kListen,         "listen",          kReads,       kReconnected, kAnywhere,   kQuery,     kShared,   kText) \
  X(22, kUnlisten,       "unlisten",        kNone,        kReconnected, kAnywhere,   kQuery,     kShared,   kText) \
  X(23, kPoll,           "poll",            kWaits,       kReconnected, kAnywhere,   kQuery,     kShared,   kWait) \
  X(24, kStopWaiting,    "stop waiting",    kNone,        kAlways,      kAnywhere,   kQuery,     kShared,   0) \
  X(25, kCaches,         "caches",          kReadsCaches, kAlways,      kAnywhere,   kQuery,     kShared,   0) \
  X(26, kEntries,        "entries",         kReadsCaches, kAlways,      kAnywhere,   kQuery,     kShared,   kText|kNumber) \
  X(27, kLocks,          "locks",           kReads,       kAlways,      kAnywhere,   kQuery,     kShared,   0) \
  X(28, kTopics,         "topics",          kReads,       kAlways,      kAnywhere,   kQuery,     kShared,   0) \
  X(29, kDatabase,       "database",        kNone,        kAlways,      kSameHost,   kAll,       kWriters,  kText) \
  X(30, kCreateDatabase, "create database", kWrites,      kAlways,      kSameHost,   kAll,       kWriters,  kTimeout|kRequest) \
  X(31, kCheckpoint,     "checkpoint",      kNone,        kAlways,      kSameHost,   kAll,       kWriters,  kText) \
  X(32, kBeginWrite,     "begin write",     kNone,        kReconnected, kSameHost,   kAll,       kWriters,  kText|kNumber|kWait) \
  X(33, kRenewLease,     "renew lease",     kNone,        kNever,       kSameHost,   kAll,       kWriters,  kWait) \
  X(34, kNewWal,         "new WAL",         kNone,        kNever,       kSameHost,   kAll,       kWriters,  kNumber) \
  X(35, kCommit,         "commit",          kWrites,      kNever,       kSameHost,   kAll,       kWriters,  kTimeout|kRequest) \
  X(36, kPart,           "part",            kNone,        kNever,       kSameHost,   kAll,       kWriters,  kTimeout|kRequest) \
  X(37, kAbortChain,     "abort",           kNone,        kNever,       kSameHost,   kAll,       kWriters,  kRequest) \
  X(38, kNewOrigin,      "new origin",      kNone,        kNever,       kSameHost,   kAll,       kWriters,  0) \
  X(39, kEndWrite,       "end write",       kNone,        kNever,       kSameHost,   kAll,       kWriters,  0) \
  X(40, kExpectWrite,    "expect write",    kNone,        kReconnected, kSameHost,   kAll,       kWriters,  kText|kNumber|kWait) \
  X(41, kBackup,         "backup",          kActs,        kNever,       kAnywhere,   kBackup,    kBackups,  kText) \
  X(42, kBackups,        "backups",         kNone,        kAlways,      kAnywhere,   kBackup,    kBackups,  kText) \
  X(43, kRestore,        "restore",         kWrites,      kNever,       kAnywhere,   kAll,       kBackups,  kText) \
  X(44, kVerifyBackup,   "verify backup",   kNone,        kAlways,      kAnywhere,   kBackup,    kBackups,  kText) \
  X(45, kDeleteBackup,   "delete backup",   kActs,        kNever,       kAnywhere,   kAll,       kBackups,  kText) \
  X(46, kDatabases,      "databases",       kReads,       kAlways,      kAnywhere,   kStatus,    kNode,     kNumber) \
  X(47, kQuery,          "query",           kReads,       kAlways,      kOtherHosts, kQuery,     kNode,     kText|kNumber|kTimeout|kRequest|kKey) \
  X(48, kKvPut,          "kv put",          kActs,        kNever,       kAnywhere,   kExecute,   kKv,       kRequest|kKey) \
  X(49, kKvGet,          "kv get",          kNone,        kAlways,      kAnywhere,   kQuery,     kKv,       kRequest|kKey) \
  X(50, kKvScan,         "kv scan",         kNone,        kAlways,      kAnywhere,   kQuery,     kKv,       kText|kKey) \
  X(51, kResumeCommit,   "resume commit",   kWrites,      kNever,       kSameHost,   kAll,       kWriters,  kText|kTimeout|kRequest) \
  X(52, kBackupRanges,   "backup ranges",   kNone,        kAlways,      kAnywhere,   kBackup,    kBackups,  kText) \
  X(53, kTakeTurn,       "take turn",       kNone,        kReconnected, kSameHost,   kAll,       kWriters,  kText|kNumber|kTimeout|kRequest|kWait) \
  X(54, kTip,            "tip",             kNone,        kNever,       kSameHost,   kAll,       kWriters,  kText) \
  X(55, kAwaitGroup,     "await group",     kWaits,       kNever,       kSameHost,   kAll,       kWriters,  kText|kNumber|kTimeout) \
  X(56, kJoinGroup,      "join group",      kWrites,      kNever,       kSameHost,   kAll,       kWriters,  kTimeout|kRequest) \
  X(57, kFindCommit,     "find commit",     kNone,        kNever,       kSameHost,   kAll,       kWriters,  kRequest) \
  X(58, kReserveCommand, "reserve command", kNone,        kAlways,      kAnywhere,   kExecute,   kShared,   kTimeout) \
  X(59, kApplyReserved,  "apply reserved",  kWrites,      kNever,       kAnywhere,   kExecute,   kShared,   kTimeout|kRequest|kKey) \
  X(60, kFindCommand,    "find command",    kWrites,      kReconnected, kAnywhere,   kExecute,   kShared,   kTimeout|kRequest|kKey) \
  X(61, kWaitReadable,   "wait readable",   kWaits,       kAlways,      kAnywhere,   kQuery,     kNode,     kText|kNumber|kTimeout) \
  X(62, kTruncateWal,    "checkpoint",      kNone,        kAlways,      kSameHost,   kAll,       kWriters,  kText) \
  X(63, kFreshen,        "freshen",         kReads,       kAlways,      kAnywhere,   kQuery,     kNode,     kText|kTimeout|kRequest|kKey) \
  X(64, kActivity,       "activity",        kNone,        kAlways,      kAnywhere,   kStatus,    kActivity, 0) \
  X(65, kSlowLog,        "slow log",        kNone,        kAlways,      kAnywhere,   kStatus,    kActivity, 0) \
  X(66, kCancel,         "cancel",          kActs,        kNever,       kAnywhere,   kAll,       kActivity, kText) \
  X(67, kShareActivity,  "share activity",  kNone,        kReconnected, kSameHost,   kAll,       kActivity, kText) \
  X(68, kNoteSlow,       "note slow",       kNone,        kNever,       kSameHost,   kAll,       kActivity, kText) \
  X(69, kFindDatabase,   "find database",   kReads,       kAlways,      kAnywhere,   kQuery,     kNode,     kText|kNumber|kTimeout) \
  X(70, kReportIndex,    "report index",    kNone,        kAlways,      kOtherHosts, kStatus,    kNode,     0) \
  X(71, kCheckPages,     "check pages",     kNone,        kNever,       kSameHost,   kAll,       kWriters,  kRequest) \
  X(72, kAudit,          "audit",           kNone,        kNever,       kSameHost,   kAll,       kNode,     kText) \
  X(73, kSettings,       "settings",        kWaits,       kAlways,      kAnywhere,   kAll,       kCluster,  kTimeout) \
  X(74, kChangeSettings, "change settings", kWrites,      kNever,       kAnywhere,   kAll,       kCluster,  kText|kTimeout) \
  X(75, kSyncTokens,     "sync tokens",     kWaits,       kAlways,      kSameHost,   kAll,       kCluster,  kTimeout)
// clang-format on

namespace rpc {

enum class Op : std::uint8_t {
#define X(number, op, ...) op = (number),
  HQL_OPERATIONS(X)
#undef X
};

enum class Effect : std::uint8_t {
  kNone,         // it neither reads nor changes what the log replicates
  kReads,        // replicated state: it must see the client's own writes
  kReadsCaches,  // the same, and it may have a read level (kFreshen)
  kWaits,        // for the log: the client's later reads are at least as new as its answer
  kWrites,       // to the log: as kWaits, and its outcome can be unknown
  kActs,         // outside the log: its outcome can be unknown
};
// Whether a call whose answer was lost may be sent again.
enum class Repeat : std::uint8_t {
  kAlways,
  kWithKey,      // if Call::once allows it
  kReconnected,  // if its connection has ended, and with it all that the call has taken
  kNever,
};
enum class Callers : std::uint8_t { kAnywhere, kSameHost, kOtherHosts };
enum class Handler : std::uint8_t {
  kNode,
  kShared,
  kKv,
  kBackups,
  kWriters,
  kActivity,
  kCluster
};  // server/service/service.cc
// The fields of Call that are sent, in this order.
enum Argument : unsigned { kText = 1, kNumber = 2, kTimeout = 4, kRequest = 8, kKey = 16, kWait = 32 };

struct Operation {
  Op op;
  const char* name;
  Effect effect;
  Repeat repeat;
  Callers callers;
  base::Permission permission;
  Handler handler;
  unsigned arguments;
};

inline constexpr Operation kOperations[] = {
#define X(number, op, name, effect, repeat, callers, permission, handler, arguments)                           \
  {Op::op,           name,     Effect::effect, Repeat::repeat, Callers::callers, base::Permission::permission, \
   Handler::handler, arguments},
    HQL_OPERATIONS(X)
#undef X
};
constexpr const Operation& operation(Op op) { return kOperations[static_cast<std::size_t>(op) - 1]; }

#define X(number, row, ...) static_assert(operation(Op::row).op == Op::row, "the rows are numbered from 1, in order");
HQL_OPERATIONS(X)
#undef X

}  // namespace rpc
