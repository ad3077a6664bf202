// Reads the backups of Hiqlite, the Rust crate. One on its disk is a SQLite file. One in its bucket is that file, encrypted:
//
//   | header (exec/hiqlite_files/encrypted_header.h) | 7 bytes: prefix of the nonces | chunk | chunk | ...
//   chunk: ChaCha20-Poly1305 (RFC 8439) of a part of the file; the last one is shorter or as long
//   nonce: | prefix | u32 number of the chunk, big-endian | u8 1 in the last chunk, else 0 |
//
// So a file that was cut off, or whose chunks were exchanged, is refused. Any thread, blocking.
#pragma once

#include <cstdint>

#include "server/backup/file_copy.h"
#include "server/backup/keys.h"

namespace backup {

enum class Extent : std::uint8_t { kBeginning, kWhole };  // the beginning is enough to try the key

// Writes the SQLite file that `from` is or holds. kConfig: the key is not known. kCorrupt. Both name `from`.
base::Status read_hiqlite_backup(Input& from, Output& to, const Keys& keys, Extent extent);

}  // namespace backup
