// See replay.h.
#include "vfs/shim/replay.h"

#include <cstring>

#include "vfs/shim/shim_connection.h"

namespace vfs {

int describe_snapshot(ShimConnection& connection) {
  Replay& replay = *connection.replay;
  const WalIndexHeader header = connection.own.header();
  connection.view.looks_again = false;
  sqlite3_int64 size = 0;
  if (header.page_count == 0)
    if (const int rc = connection.lower->pMethods->xFileSize(connection.lower, &size); rc != SQLITE_OK) return rc;
  replay.page_size = connection.page_size;
  replay.page_count = header.page_count + static_cast<pages::PageNo>(size / connection.page_size);
  std::memcpy(&replay.state, header.salt, sizeof replay.state);
  replay.committed_frames = connection.view.own_frames;
  const WalIndexHeader& real = connection.pin.header();
  replay.version = (std::uint64_t{real.frame_checksum[0]} << 32 | real.frame_checksum[1]) + real.change;
  return replay.page_count != 0 ? SQLITE_OK : SQLITE_IOERR_READ;  // a file of the node always has its first page (R25)
}

void index_commit(ShimConnection& connection) {
  const Capture& capture = connection.capture;
  Replay& replay = *connection.replay;
  for (FrameNo frame = replay.committed_frames + 1; frame <= capture.held_frame(); ++frame)
    connection.own.append(frame, capture.page_of(frame));
  connection.own.show_commit(capture.size_after(), capture.held_frame());
  replay.page_count = capture.size_after();
  replay.committed_frames = capture.held_frame();
}

bool may_write_frame(const ShimConnection& connection, std::uint32_t frame) {
  return frame > connection.view.own_frames && has_frame(connection, frame - 1);
}

bool has_frame(const ShimConnection& connection, std::uint32_t frame) {
  return frame <= connection.view.own_frames + connection.capture.frame_count();
}

}  // namespace vfs
