// Reads the two formats of Hiqlite, the Rust crate, that tell how far one of its nodes has got. Pure.
//
// The row "meta" of the table `_metadata`, little-endian. A position is u64 term | u64 leader | u64 index.
//   | u8 1, position of the last applied entry; or u8 0 | the same for the membership | u64 n | n sets of voters | u64 nodes | ...
//   a set of voters: | u64 n | n times u64 id |; there are two while the membership changes
//
// A file of its Raft log. The header and the frame of a record are big-endian, the entry is little-endian.
//   0         7      8          16        24             28
//   | HQL_WAL | u8 1 | u64 first | u64 last | u32 start, or 0 | u32 end | records, from `start` on
//   a record: | u64 index | u32 checksum | u32 n | n bytes: entry | 1 unused byte |
//   an entry: | position | u32 kind, 1: a request | u32 request, 5: backup, 6: round trip | ...
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/result.h"

namespace exec {

struct HiqliteMetadata {
  std::uint64_t applied = 0;  // index in its Raft log
  std::uint64_t nodes = 0;    // voters and learners; 0: the node has never joined a cluster
  std::uint64_t quorum = 0;   // any so many of the nodes include one that has each committed entry
};
// kCorrupt.
base::Result<HiqliteMetadata> decode_hiqlite_metadata(base::ByteView row);

// The index of the last entry that may change the database. 0: the file has none. kCorrupt.
base::Result<std::uint64_t> last_write_in_hiqlite_log(base::ByteView file);

}  // namespace exec
