// The commands of the shared state (caches, counters, locks, messages) and their bytes. docs/internals/formats.md, "Commands", draws them.
// Value types, any thread.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/value.h"

namespace cache {

using base::Index;
using base::Micros;
using base::Value;

inline constexpr std::size_t kNameSizeMax = 128;                    // of a cache
inline constexpr std::size_t kKeySizeMax = 1024;                    // keys, counters, locks, topics
inline constexpr std::size_t kValueSizeMax = std::size_t{1} << 20;  // values and payloads of messages
inline constexpr Micros kTimeToLiveMax = Micros{400} * 86'400 * base::kSecond;

// --- caches. A time to live is in microseconds; 0: the entry stays until it is removed or evicted. -----------------------
struct Put {
  std::string cache;
  std::string key;
  Value value;  // never NULL
  Micros ttl = 0;
  // Not 0: this put fills a miss, with a value that was computed from the data at this log index.
  // The put does nothing when a later entry has changed or removed the key.
  Index seen;
  bool operator==(const Put&) const = default;
};
struct Take {  // returns the value and removes it
  std::string cache;
  std::string key;
  bool operator==(const Take&) const = default;
};
struct Replace {  // only if the key is there; returns the old value
  std::string cache;
  std::string key;
  Value value;
  Micros ttl = 0;
  bool operator==(const Replace&) const = default;
};
struct CompareAndSet {  // `expected` NULL: the key must not be there. `value` NULL: remove the key.
  std::string cache;
  std::string key;
  Value expected;
  Value value;
  Micros ttl = 0;
  bool operator==(const CompareAndSet&) const = default;
};
struct Remove {
  std::string cache;
  std::string key;
  bool operator==(const Remove&) const = default;
};
struct Expire {  // sets a new time to live, if the key is there
  std::string cache;
  std::string key;
  Micros ttl = 0;
  bool operator==(const Expire&) const = default;
};
struct Clear {  // `cache` empty: all caches
  std::string cache;
  bool operator==(const Clear&) const = default;
};

// --- counters ----------------------------------------------------------------------------------------------------------------
struct CounterAdd {
  std::string name;
  std::int64_t amount = 0;
  bool operator==(const CounterAdd&) const = default;
};
struct CounterSet {
  std::string name;
  std::int64_t value = 0;
  bool operator==(const CounterSet&) const = default;
};
struct CounterRemove {
  std::string name;
  bool operator==(const CounterRemove&) const = default;
};

// --- locks -------------------------------------------------------------------------------------------------------------------
// One run of a node. It ends when the node has not renewed it within its timeout. Its locks end with it.
struct Session {
  base::Incarnation incarnation;
  std::uint64_t boot = 0;
  auto operator<=>(const Session&) const = default;

  // A process beside the node can have a session of its own, which it renews itself. That session outlives a restart of the node.
  // Its `boot` is a random number with this bit.
  static constexpr std::uint64_t kOfProcess = std::uint64_t{1} << 63;
  [[nodiscard]] bool is_of_process() const { return (boot & kOfProcess) != 0; }
};
struct Owner {
  Session session;
  std::uint64_t connection = 0;  // unique within the session
  auto operator<=>(const Owner&) const = default;
};
struct Lock {  // returns the token, or NULL when somebody else holds the lock
  std::string key;
  Owner owner;
  Micros ttl = 0;              // 0: as long as the session lives
  Micros session_timeout = 0;  // this command also begins or renews the session
  bool queue = false;          // if the lock is not free: wait in its queue; the number of this command is the ticket
  bool operator==(const Lock&) const = default;
};
struct Unlock {
  std::string key;
  std::uint64_t token = 0;
  bool operator==(const Unlock&) const = default;
};
struct RenewLock {
  std::string key;
  std::uint64_t token = 0;
  Micros ttl = 0;  // 0: the one that it has
  bool operator==(const RenewLock&) const = default;
};
struct LeaveQueue {  // returns the token if the ticket got the lock in the meantime, else NULL
  std::string key;
  std::uint64_t ticket = 0;
  bool operator==(const LeaveQueue&) const = default;
};
struct CloseConnection {  // releases all its locks and removes it from all queues
  Owner owner;
  bool operator==(const CloseConnection&) const = default;
};
struct KeepSession {  // returns 1, or 0 when the session has ended
  // A node answers this instead of 1 while it is the only voter (node/session/renewals.h).
  static constexpr std::int64_t kOnlyVoter = 2;
  Session session;
  Micros timeout = 0;
  bool operator==(const KeepSession&) const = default;
};
struct EndSession {
  Session session;
  bool operator==(const EndSession&) const = default;
};

// --- messages, limits --------------------------------------------------------------------------------------------------------
struct Notify {  // returns the position of the message within its topic, from 1
  std::string topic;
  Value payload;
  bool operator==(const Notify&) const = default;
};
// From the leader's configuration. The limits are in the log, so that every node evicts the same entries.
struct Limits {
  std::uint64_t bytes = std::uint64_t{256} << 20;  // of all caches
  std::uint64_t bytes_each = 0;                    // of one cache; 0: only the limit of all caches together
  // When a cache is full. True: remove the entry that was written longest ago. False: refuse the put.
  bool evict = false;
  bool operator==(const Limits&) const = default;
};

// The order gives the type byte of the format: add new types at the end.
using Command =
    std::variant<Put, Take, Replace, CompareAndSet, Remove, Expire, Clear, CounterAdd, CounterSet, CounterRemove, Lock,
                 Unlock, RenewLock, LeaveQueue, CloseConnection, KeepSession, EndSession, Notify, Limits>;

// Checks the limits of names, keys, values and times. kArgument or kTooLarge names the thing, the value and the limit.
base::Status check(const Command& command);

base::Bytes encode(const Command& command);
// kCorrupt also for a command that check() refuses. Hostile input (R18).
base::Result<Command> decode_command(base::ByteView bytes);

// The payload of a log entry that holds commands, each with its origin (R7).
//   u8 0xF1 | varint count | count * { u64 incarnation, u64 boot, u64 sequence, command }
struct Request {
  base::Origin origin;
  Command command;
  bool operator==(const Request&) const = default;
};
inline constexpr std::byte kBatchEntry{0xF1};
inline constexpr std::size_t kBatchCountMax = 10'000;
inline constexpr std::size_t kBatchBytesMax = std::size_t{4} << 20;  // a batch of this size gets no more commands
base::Bytes encode(const std::vector<Request>& batch);
base::Result<std::vector<Request>> decode_batch(base::ByteView bytes);  // kCorrupt; hostile input (R18)

}  // namespace cache
