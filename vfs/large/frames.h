// Frames: one transaction on its way into the -wal. Nobody sees the frames before the commit mark. If the object is destroyed earlier,
// they are only bytes behind the last committed frame (vfs/image/wal_writer.h). The holder of WRITER uses it.
#pragma once

#include <cstdint>

#include "vfs/image/wal_writer.h"
#include "vfs/image/writeback.h"
#include "vfs/old_library/access.h"

namespace vfs {

struct Frames {
  WalAppender appender;
  WalIndexHeader shown;  // by the wal-index when they began; they fit behind no other header
  base::Bytes image;     // room for one page
  base::Origin origin = {};
  std::uint32_t parts = 0;  // of a chain, appended so far
  ChangedPages changed = {};
  Writeback writeback = {};
};

}  // namespace vfs
