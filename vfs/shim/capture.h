// Capture: the frames of one transaction while SQLite writes them into the WAL.
//
// A frame is two writes: first the header and then the page up to SQLite 3.54, first the page and then the header from
// 3.55 on. The first write of a transaction shows the order, because it cannot overwrite anything.
// SQLite may write the page of a spilled frame again, without a header. After ROLLBACK TO, the
// next frame is written over one that was undone. So this class maps each frame number to its page
// number and image, and cuts the map whenever a header arrives for a frame that is in it already
// (docs/internals/sqlite.md, "Commit interception" and "Savepoints, spills and re-checksums").
//
// The images of the first frames, up to kImageBytesMax, are kept. The others are read back from the WAL.
// Owned by a ShimConnection; used by its SQL thread while it holds WRITER.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "pages/tx.h"
#include "vfs/shim/rechecksum.h"

namespace vfs {

// How much is kept in memory per transaction. Without this limit, a large import
// would need as much memory as it has data. (Four bytes are kept of every frame.)
inline constexpr std::size_t kImageBytesMax = std::size_t{8} << 20;

class Capture {
 public:
  // WRITER was taken or released: forgets everything.
  void reset();

  // How many frames the transaction has written, unless it was committed.
  [[nodiscard]] std::size_t frame_count() const { return pages_.size(); }
  [[nodiscard]] bool empty() const { return pages_.empty() && !holds() && committed_frame_ == 0; }
  // The header of a frame that does not commit. kInternal: the frame leaves
  // a gap, or pages come first and the page of this frame did not come.
  base::Status add_header(std::uint32_t frame, pages::PageNo page);
  // The page of a frame. kInternal: the frame leaves a gap, or
  // headers come first and the header of this frame did not come.
  base::Status add_page(std::uint32_t frame, base::ByteView image);

  // The header of the commit frame, which is held until the outcome is known. Errors as for add_header().
  base::Status hold(std::uint32_t frame, const FrameHeader& header);
  // Whether SQLite writes pages first. Then the page of a held frame is in the WAL already.
  [[nodiscard]] bool pages_first() const { return pages_first_; }
  [[nodiscard]] bool holds() const { return held_frame_ != 0; }
  [[nodiscard]] std::uint32_t held_frame() const { return held_frame_; }
  FrameHeader& held_header() { return held_header_; }
  [[nodiscard]] const FrameHeader& held_header() const { return held_header_; }

  // The first frame of the transaction. If none was captured, it is the commit frame itself.
  [[nodiscard]] std::uint32_t first_frame() const { return first_; }

  struct Page {
    pages::PageNo number = 0;
    std::uint32_t frame = 0;
  };
  // The last frame of each page, by page number: of the frames before the held one,
  // and the held one itself (whose page is `held_page`). Pages beyond `size_after`
  // are left out. Captured frames at or after the held one do not count any more.
  [[nodiscard]] std::vector<Page> last_frames(pages::PageNo held_page, pages::PageNo size_after) const;
  // The image of a captured frame. If it was not kept, it is read from `wal` into `scratch`. kIo.
  base::Result<base::ByteView> image(std::uint32_t frame, sqlite3_file* wal, base::Bytes& scratch,
                                     std::uint32_t page_size) const;

  // The held frame was written. `re_encoded`: rechecksum() has made new frame headers.
  void committed(bool re_encoded);
  [[nodiscard]] std::uint32_t committed_frame() const { return committed_frame_; }
  // Part of the work around a bug of SQLite (rechecksum.h): SQLite asks for the checksum of the frame that it takes for
  // the last one before the rewritten frames. The answer must be that of the commit frame.
  [[nodiscard]] bool answers_checksum_of(std::uint32_t frame) const { return re_encoded_ && frame >= committed_frame_; }
  [[nodiscard]] base::ByteView committed_checksum() const { return base::ByteView(held_header_).subspan(16, 8); }

 private:
  void forget_frames();
  // Whether a header may be written for `frame` now.
  base::Status check_header(std::uint32_t frame) const;

  std::uint32_t first_ = 0;
  std::vector<pages::PageNo> pages_;  // [frame - first_]; 0: its header has not come yet
  std::vector<base::Bytes> images_;   // likewise, but only of the first frames; empty: not kept
  bool pages_first_ = false;
  std::uint32_t last_page_ = 0;  // the frame of the last page that came; 0 after a header
  std::uint32_t held_frame_ = 0;
  FrameHeader held_header_{};
  std::uint32_t committed_frame_ = 0;
  bool re_encoded_ = false;
};

}  // namespace vfs
