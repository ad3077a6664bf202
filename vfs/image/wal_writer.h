// Writes frames of the `-wal` as sqlite3WalFrames would for a transaction, and reads frames. Format: SQLite's "WAL-mode
// File Format". Big-endian, except the words that the checksums add up:
//
//   WAL header   0 magic | 4 version 3007000 | 8 page size | 12 checkpoint number | 16 salt1 | 20 salt2 | 24 checksum * 2
//   frame        0 page | 4 database size (commit frame) or 0 | 8 salt1 | 12 salt2 | 16 checksum * 2 | 24 page image
//
// Frame n begins at 32 + (n - 1) * (24 + page size). The checksums form a chain
// that begins with the header's. The holder of WRITER uses this (apply lane).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "vfs/image/wal_index.h"
#include "vfs/wal_frame.h"

namespace vfs {

struct WalFileHeader {
  bool big_endian_checksum = false;
  std::uint32_t page_size = 0;
  std::uint32_t checkpoint = 0;
  std::uint32_t salt1 = 0;
  std::uint32_t salt2 = 0;
  std::uint32_t checksum[2] = {0, 0};
};
// Nothing when the bytes are not a valid header. SQLite then ignores the whole file.
std::optional<WalFileHeader> decode_wal_header(base::ByteView bytes);
base::Bytes encode_wal_header(WalFileHeader& header);  // sets the checksum

// pread and pwrite for whole ranges. kIo, kFull. read_exact: kCorrupt when the file ends earlier.
base::Status read_exact(int fd, std::uint64_t offset, base::MutableByteView out, const char* what);
base::Status write_exact(int fd, std::uint64_t offset, base::ByteView bytes, const char* what);

// Appends one transaction after `start`, the committed header of the wal-index.
// commit() makes it visible. If the object is destroyed earlier, only some bytes
// behind the last committed frame remain, as after a spill that was rolled back.
class WalAppender {
 public:
  WalAppender(int wal_fd, WalIndex& index, const WalIndexHeader& start, std::uint32_t page_size);
  // Writes complete chunks. The last frame is kept back, because it becomes the commit frame.
  base::Status add(pages::PageNo page, base::ByteView image);
  [[nodiscard]] std::size_t frame_count() const { return pages_.size(); }
  [[nodiscard]] FrameNo last_frame() const { return header_.max_frame + static_cast<FrameNo>(pages_.size()); }
  // Writes the rest with the commit mark, puts all frames into the hash tables, and publishes the header. After an
  // error nothing is visible. At least one frame must have been added.
  base::Status commit(pages::PageNo size_after);

 private:
  void seal_last(pages::PageNo commit_size);
  base::Status flush();

  int wal_fd_;
  WalIndex& index_;
  WalIndexHeader header_;
  std::uint32_t page_size_;
  std::vector<pages::PageNo> pages_;  // of the frames so far
  base::Bytes buffer_;                // frames that are not written yet; the last one has no checksum yet
  std::uint64_t buffer_offset_ = 0;
  bool last_unsealed_ = false;
};

}  // namespace vfs
