// PrivateWal: the wal-index and the WAL that SQLite has of one connection (docs/internals/sqlite.md, "A private WAL").
//
// The index says that everything is checkpointed, so SQLite asks the main file for every page. The WAL has only the pages
// that the connection has written since its snapshot began: the first kMemoryBytesMax in memory, the rest in a file
// without a name. The thread of the connection uses it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "vfs/image/wal_index.h"
#include "vfs/image/writeback.h"

namespace vfs {

// Returns a descriptor. kFull, kIo.
base::Result<int> open_nameless_file(const std::string& folder);

class PrivateWal {
 public:
  static constexpr std::size_t kMemoryBytesMax = std::size_t{8} << 20;

  // `dir`: where the file is made.
  PrivateWal(std::string dir, std::uint32_t page_size) : dir_(std::move(dir)), page_size_(page_size) {}
  ~PrivateWal();
  PrivateWal(const PrivateWal&) = delete;
  PrivateWal& operator=(const PrivateWal&) = delete;

  // --- the index ---
  // For xShmMap. It stays until the object ends.
  std::byte* region(std::size_t number);
  // SQLite keeps its pointers to the regions of `former`, which must not be used again.
  void take_index_of(PrivateWal& former) { regions_ = std::move(former.regions_); }
  // A header that SQLite has never seen, so it empties its page cache. 0 pages: as many as the file has.
  // A checkpoint reports `frames`; all of them count as checkpointed.
  void show_new_state(pages::PageNo page_count, FrameNo frames = 0);
  // For a checkpoint: so many frames count as not checkpointed, if there are so many. It must be 0 before SQLite reads again.
  void show_frames_left(FrameNo left);
  // For a connection without a SQLite of its own (vfs/shim/replay.h). Frames come in their order.
  void append(FrameNo frame, pages::PageNo page);
  void show_commit(pages::PageNo page_count, FrameNo last);
  [[nodiscard]] WalIndexHeader header();
  // The last frame that SQLite has committed.
  [[nodiscard]] FrameNo last_frame();
  // The last frame of a page up to `last`; 0: none.
  base::Result<FrameNo> find(pages::PageNo page, FrameNo last) { return index().find(page, last); }

  // --- the frames ---
  // kFull, kIo.
  base::Status write(FrameNo frame, base::ByteView image);
  // Valid until the next call. kIo.
  base::Result<base::ByteView> image(FrameNo frame);
  // The snapshot has ended: the frames count as checkpointed. The header stays, and with it SQLite's page cache.
  void clear();

 private:
  WalIndex& index();
  [[nodiscard]] FrameNo frames_in_memory() const { return static_cast<FrameNo>(kMemoryBytesMax / page_size_); }
  [[nodiscard]] std::uint64_t offset_of(FrameNo frame) const;
  base::Status open_file();

  const std::string dir_;
  const std::uint32_t page_size_;
  std::vector<base::Bytes> regions_;
  std::unique_ptr<WalIndex> index_;
  bool written_ = false;  // since clear()
  std::vector<base::Bytes> images_;
  base::Bytes scratch_;
  int fd_ = -1;
  Writeback writeback_;
};

}  // namespace vfs
