// Capture: which page each frame of one transaction has, while SQLite writes them into its private WAL.
//
// A frame is two writes: first the header and then the page up to SQLite 3.54, first the page and then the header from
// 3.55 on. The first write of a transaction shows the order, because it cannot overwrite anything.
// SQLite may write the page of a spilled frame again, without a header. After ROLLBACK TO, the
// next frame is written over one that was undone. So this class maps each frame number to its page
// number, and cuts the map whenever a header arrives for a frame that is in it already
// (docs/internals/sqlite.md, "Commit interception" and "Savepoints and spills").
//
// Owned by a ShimConnection; used by its SQL thread while it writes.
#pragma once

#include <cstdint>
#include <vector>

#include "base/result.h"
#include "pages/tx.h"

namespace vfs {

class Capture {
 public:
  // A transaction begins or ends: forgets everything.
  void reset();

  // How many frames the transaction has written, unless it was committed.
  [[nodiscard]] std::size_t frame_count() const { return pages_.size(); }
  [[nodiscard]] bool empty() const { return pages_.empty() && !holds() && committed_frame_ == 0; }
  // The header of a frame that does not commit. kInternal: the frame leaves
  // a gap, or pages come first and the page of this frame did not come.
  base::Status add_header(std::uint32_t frame, pages::PageNo page);
  // The page of a frame. kInternal: the frame leaves a gap, or
  // headers come first and the header of this frame did not come.
  base::Status add_page(std::uint32_t frame);

  // The header of the commit frame, whose write waits for the outcome. Errors as for add_header().
  base::Status hold(std::uint32_t frame, pages::PageNo page, pages::PageNo size_after);
  // Whether SQLite writes pages first. Then the page of a held frame has come already.
  [[nodiscard]] bool pages_first() const { return pages_first_; }
  [[nodiscard]] bool holds() const { return held_frame_ != 0; }
  [[nodiscard]] std::uint32_t held_frame() const { return held_frame_; }
  [[nodiscard]] pages::PageNo size_after() const { return size_after_; }

  // Of the held frame, or of one before it.
  [[nodiscard]] pages::PageNo page_of(std::uint32_t frame) const {
    return frame == held_frame_ ? held_page_ : pages_.at(frame - first_);
  }

  struct Page {
    pages::PageNo number = 0;
    std::uint32_t frame = 0;
  };
  // The last frame of each page, by page number: of the frames before the held one, and the held one itself. Pages beyond
  // size_after() are left out. Captured frames at or after the held one do not count any more.
  [[nodiscard]] std::vector<Page> last_frames() const;

  // The commit has failed, and SQLite keeps the transaction. It may write the frames from the held one on again.
  void release_hold() { held_frame_ = 0; }
  // The transaction is committed.
  void committed();
  [[nodiscard]] std::uint32_t committed_frame() const { return committed_frame_; }

 private:
  void forget_frames();
  // Whether a header may be written for `frame` now.
  base::Status check_header(std::uint32_t frame) const;

  std::uint32_t first_ = 0;
  std::vector<pages::PageNo> pages_;  // [frame - first_]; 0: its header has not come yet
  bool pages_first_ = false;
  std::uint32_t last_page_ = 0;  // the frame of the last page that came; 0 after a header
  std::uint32_t held_frame_ = 0;
  pages::PageNo held_page_ = 0;
  pages::PageNo size_after_ = 0;
  std::uint32_t committed_frame_ = 0;
};

}  // namespace vfs
