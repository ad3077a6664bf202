// SharedIndex: the bytes of one connection's -shm. The program maps that file, so the kernel has the same bytes in its cache, and may
// write them back or read them again at any time. The program owns the hash tables. The mount owns the count of checkpointed
// frames. Both write the header. Any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/bytes.h"
#include "base/mutex.h"
#include "pages/tx.h"

namespace cli::mount {

class SharedIndex {
 public:
  // That of the file, so that SQLite never extends it. It has room for 2^27 frames.
  static constexpr std::size_t kSize = std::size_t{1} << 30;
  // Puts bytes into the kernel's cache, where the program sees them at once. It waits for a read() or write() that has the page.
  using Store = std::function<void(std::size_t offset, base::ByteView bytes)>;

  explicit SharedIndex(Store store) : store_(std::move(store)), bytes_(kHeadSize) {}

  // --- the kernel ---
  void read(std::size_t offset, base::MutableByteView out);
  // A write-back may be older than the last header of ours, or torn. Such a header is ignored.
  void write(std::size_t offset, base::ByteView bytes);

  // --- the mount, one thread at a time ---
  // The header of an empty WAL. SQLite has never seen it, so it empties its page cache.
  void show(std::uint32_t page_size, pages::PageNo page_count);
  // A header that SQLite takes for one that is being recovered.
  void show_none();
  // The program writes the header of a commit.
  void note_commit();
  void set_checkpointed(std::uint32_t frames);

 private:
  static constexpr std::size_t kHeadSize = 136;  // vfs/image/wal_index.h has the layout
  void show_head(const base::Bytes& head);

  const Store store_;
  std::uint32_t change_ = 0;  // no header so far has a higher counter
  base::Mutex mutex_;
  base::Bytes bytes_ GUARDED_BY(mutex_);
  std::uint32_t shown_change_ GUARDED_BY(mutex_) = 0;
};

}  // namespace cli::mount
