// Reads log segments of format 1 (docs/internals/formats.md, "Format 1"). Callers: wal/migration.cc, dump and verify. Any thread.
// Format 1 had room for two Raft groups and used only the first. Its records have no time. All little-endian.
//
// Segment header block: as in wal/format.h up to offset 80, then
//   80 start u8 | 128 group 1 | 640 group 2, whose next index is always 1
//   group: +0 next index u64 | +8 previous term u64 | +16 floor term u64 | +24 floor index u64 | +32 rebased from lsn u64
//          +40 known term u64 | +48 known index u64 | +56 hard state size u32 | +64 hard state, 256 bytes
//
// Batch header (96 bytes): as in wal/format.h, but the crc covers 4..96, and 80..96 is the last entry of group 2.
//
// Record header (32 bytes):
//   0 crc32c of 4..32 and payload, seeded | 4 payload length u32 | 8 type u8 | 9 group u8, always 1 | 10 entry kind u8 | 11 zero
//   12 total u32 | 16 index u64 | 24 term u64
#pragma once

#include <string>

#include "base/env.h"
#include "wal/format.h"

namespace wal {

// Its decoders return the structures of wal/format.h, with time 0.
extern const Layout kFormat1Layout;

// Whether a live segment in `dir` has an intact header of format 1. Errors: kNotFound (no such directory), kIo.
base::Result<bool> is_format1_log(base::Env& env, const std::string& dir);

}  // namespace wal
