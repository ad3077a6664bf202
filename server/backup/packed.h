// Packed files: compressed with zstd and, when there is a key, encrypted with libsodium's secretstream (XChaCha20-Poly1305). Without a key it is
// an ordinary .zst file, which `zstd -d` unpacks.
//
//   0     4    5          6                 ...         + 24
//   | HQLE | u8 1 | u8 n | n bytes: name of the key | header | piece | piece | ...
//   piece: 64 KiB of the .zst file and 17 bytes of secretstream; the last one is shorter or as long, and marked as the last
//
// So a file that was cut off, or whose pieces were exchanged, is refused. Any thread, blocking.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "server/backup/file_copy.h"
#include "server/backup/keys.h"

namespace backup {

// What is written to it ends up compressed and encrypted in the file. After the last byte: finish().
class PackedOutput : public Output {
 public:
  static base::Result<std::unique_ptr<PackedOutput>> create(base::Env& env, const std::string& path, const Keys& keys);
  // Makes the file complete, and returns its length. It is not durable: a store makes it so.
  virtual base::Result<std::uint64_t> finish() = 0;
};
// Returns the length of `to`.
base::Result<std::uint64_t> pack(base::Env& env, Input& from, const std::string& to, const Keys& keys);

// Reads a packed file and writes what is in it. kCorrupt, kConfig (the key is not known); both name `from`.
base::Status unpack(Input& from, Output& to, const Keys& keys);

}  // namespace backup
