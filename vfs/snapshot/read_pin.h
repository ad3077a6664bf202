// ReadPin: a read transaction on the real files of a database, by the protocol of SQLite's WAL readers (walTryBeginRead).
// While it holds its read lock, checkpoints leave the pages of its state alone. The thread of its connection uses it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/sqlite.h"
#include "vfs/image/wal_index.h"

namespace vfs {

class ReadPin {
 public:
  // `main`: the database file of the lower VFS.
  ReadPin(sqlite3_file* main, std::uint32_t page_size) : main_(main), page_size_(page_size) {}

  // The present header of the real wal-index. Nothing: it is being written, or there is none.
  std::optional<WalIndexHeader> look();
  [[nodiscard]] bool is_mapped() const { return index_ != nullptr; }
  // The SQLite code of the last attempt to map the wal-index.
  [[nodiscard]] int map_code() const { return map_code_; }
  [[nodiscard]] FrameNo backfilled() const { return index_->backfilled(); }
  // Before the lower VFS unmaps the wal-index.
  void unmap() { index_.reset(); }

  // One attempt. SQLITE_BUSY: try again.
  int take();
  void release();
  // If the database file has all of the state by now, changes to READ(0), under which the WAL can restart. True: it has READ(0).
  bool leave_wal();
  [[nodiscard]] bool is_held() const { return reader_ >= 0; }
  [[nodiscard]] const WalIndexHeader& header() const { return header_; }  // while it is held
  // `amount` bytes of a page, from `offset` in it. `wal`: the -wal of the lower VFS. Returns a SQLite code.
  int read(sqlite3_file* wal, pages::PageNo page, void* out, int amount, int offset);
  // Whether the state has this page from the database file.
  bool is_in_file(pages::PageNo page);

 private:
  [[nodiscard]] bool is_beyond_end(pages::PageNo page) const {
    return header_.page_count != 0 && page > header_.page_count;
  }
  base::Result<FrameNo> frame_of(pages::PageNo page);  // below first_: none
  int lock(int reader, int flags);
  int choose_reader(FrameNo last, FrameNo& mark, int& reader);

  sqlite3_file* const main_;
  const std::uint32_t page_size_;
  std::unique_ptr<WalIndex> index_;
  int map_code_ = SQLITE_OK;
  WalIndexHeader header_;
  int reader_ = -1;    // 0: the database file has everything
  FrameNo first_ = 1;  // frames before it are in the database file
};

}  // namespace vfs
