// WAL frame checksums (SQLite's file format, section 4), and new headers for the frames of a transaction.
//
// Why: after ROLLBACK TO, SQLite 3.40.1 forgets which frames it left without checksums. After a crash, that commit and
// all later ones are then lost (docs/internals/sqlite.md, "Savepoints, spills and re-checksums"). A commit frame with zero
// salts shows that this may happen; the shim then writes the headers itself. All functions are pure, except one that
// reads and writes the WAL through the lower file. SQL threads, with WRITER.
//
// WAL header (32 bytes, big-endian): magic, version, page size, checkpoint sequence, salt 1, salt 2, checksum 1, checksum 2
// frame header (24 bytes, big-endian): page number, database size after commit or 0, salt 1, salt 2, checksum 1, checksum 2
#pragma once

#include <array>
#include <cstdint>

#include "base/bytes.h"
#include "base/result.h"
#include "base/sqlite.h"
#include "vfs/wal_frame.h"

namespace vfs {

struct FrameChecksum {
  std::uint32_t first = 0;
  std::uint32_t second = 0;
};
// SQLite's walChecksumBytes(). The length of `bytes` is a multiple
// of 8. `big_endian`: the lowest bit of the WAL's magic number.
FrameChecksum wal_checksum(FrameChecksum seed, base::ByteView bytes, bool big_endian);

using FrameHeader = std::array<std::byte, kFrameHeaderSize>;
// Whether SQLite has left salts and checksums empty, to fill them in later (walEncodeFrame with iReCksum set).
bool announces_rechecksum(const FrameHeader& header);

// Writes salts and chained checksums for the frames `first` to `last` - 1, which
// are in the WAL, and puts those of frame `last`, with page `page`, into `header`.
// kIo: some headers may be written already, which does no harm before the commit frame.
base::Status rechecksum(sqlite3_file* wal, std::uint32_t page_size, std::uint32_t first, std::uint32_t last,
                        FrameHeader& header, base::ByteView page);

}  // namespace vfs
