// ActivitySlot: what one connection is doing, in memory that another thread or process reads without a lock (ARCHITECTURE 14).
// The thread of the connection writes it. Others only read it, cancel(), and add to worked().
// SlotTable: the slots of an attached process, which the owner of the node maps too. Layout: docs/internals/formats.md, "Activity".
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "vfs/activity/client.h"

namespace vfs {

enum class Phase : std::uint8_t {
  kIdle,
  kReads,
  kFreshens,  // waits for its read level
  kWaits,     // for the write lock
  kWrites,
  kCommits,
};

// A copy of a slot. Times are of the clock of the slot's process.
struct SlotView {
  std::uint64_t id = 0;
  Phase phase = Phase::kIdle;
  bool cancelled = false;
  bool served = false;  // the node runs a statement on it for a client
  bool of_executor = false;
  bool ends_by_itself = false;
  base::Micros since = 0;
  base::Micros refused_at = 0;
  std::uint64_t ticket = 0;
  std::uint64_t request = 0;
  base::Micros worked = 0;
  std::uint32_t thread = 0;  // that began the write transaction; 0: unknown
  std::string database;
  std::string sql;  // with its values
  Client client;    // of a served statement; without a pid: the process of the slot
};

// Zero bytes are an idle slot.
struct alignas(64) ActivitySlot {
  static constexpr std::size_t kSqlMax = 1024;
  static constexpr std::size_t kDatabaseMax = 144;
  static constexpr std::uint64_t kPhaseMask = 7;
  static constexpr std::uint64_t kCancelled = 8;
  static constexpr std::uint64_t kServed = 16;
  static constexpr std::uint64_t kOfExecutor = 32;
  static constexpr std::uint64_t kEndsByItself = 64;
  static constexpr int kIdShift = 8;
  static constexpr int kThreadShift = 42;  // a thread id has at most 22 bits
  static constexpr std::uint64_t kWorkedMask = (std::uint64_t{1} << kThreadShift) - 1;

  std::atomic<std::uint64_t>
      state;  // id, flags and phase in one word, so that a cancel and a commit exclude each other
  std::atomic<base::Micros> since;
  std::atomic<base::Micros> refused_at;  // when SQLite got SQLITE_BUSY; its busy handler may ask again. 0: it has
  std::atomic<std::uint64_t> ticket;     // HolderName::ticket of its last write lock
  std::atomic<std::uint64_t> request;    // the id of the forwarded request that an executor runs
  std::atomic<std::uint32_t> version;    // a seqlock over `sql`: a torn text could show a value as SQL
  std::atomic<std::uint32_t> sql_size;
  char sql[kSqlMax];
  char database[kDatabaseMax];

  // The thread id, and below it microseconds (work_meter.h). The layout has no free word, and only an executor has a request.
  std::atomic<std::uint64_t>& worked() { return request; }
  // The write transaction ends without another call of the application.
  [[nodiscard]] bool ends_by_itself() const;

  void set_sql(std::string_view text);  // of at most kSqlMax bytes
  // Only for the writer.
  [[nodiscard]] std::string_view own_sql() const { return {sql, sql_size.load(std::memory_order_relaxed)}; }

  [[nodiscard]] bool is_cancelled() const { return (state.load() & kCancelled) != 0; }
  // Nothing: it is idle. Takes any bytes (R18).
  [[nodiscard]] std::optional<SlotView> read() const;
  // True: the transaction `id` will never commit. False: it has ended, or its commit has begun.
  bool cancel(std::uint64_t id);
};
static_assert(sizeof(ActivitySlot) == 1216);

// The keys of the same names. A new owner of the node writes its own values.
struct ActivitySettings {
  std::atomic<std::uint32_t> slow_log_ms;
  std::atomic<std::uint32_t> log_statements;
};

struct SlotTable {
  static constexpr std::uint32_t kLayout = 1;
  static constexpr std::uint32_t kSlotsMax = 2048;  // only the pages in use take memory
  struct Unmap {
    void operator()(SlotTable* table) const;
  };
  using Mapped = std::unique_ptr<SlotTable, Unmap>;

  // The descriptor of a new table. It is on no disk, so a slow or full disk cannot stop a reader. kIo.
  static base::Result<int> create();
  // kProtocol: `fd` is not from create().
  static base::Result<Mapped> map(int fd);

  ActivitySettings settings;
  std::atomic<std::uint32_t> used;  // the slots from here on were never used
  ActivitySlot slots[kSlotsMax];
};

}  // namespace vfs
