// MappedIndex: the regions of the wal-index (`-shm`) that one connection has mapped, for the child of a fork.
//
// A child often closes the connections of its parent when it exits. If such a connection has a write transaction, SQLite rolls it back then, and
// changes the wal-index without a call of the VFS (sqlite3WalUndo, walCleanupHash). That memory is shared: the parent would no longer find what its
// transaction has spilled. So the child gets copies of its own of these regions.
// The connection's thread calls it, but for copy_for_child().
#pragma once

#include <atomic>
#include <cstddef>

namespace vfs {

class MappedIndex {
 public:
  MappedIndex() = default;
  ~MappedIndex();
  MappedIndex(const MappedIndex&) = delete;
  MappedIndex& operator=(const MappedIndex&) = delete;

  void add(volatile void* region, std::size_t size);
  // Before SQLite unmaps them.
  void forget();
  // Around a write transaction.
  void begin_write();
  void end_write();

  // In the child, on its only thread: of all connections that have a write transaction. Async-signal-safe.
  static void copy_for_child() noexcept;

 private:
  // A list to whose front one thread adds, so that a fork at any moment finds it whole.
  struct Region {
    volatile void* memory;
    std::size_t size;
    const Region* next;
  };
  std::atomic<const Region*> regions_{nullptr};
};

}  // namespace vfs
