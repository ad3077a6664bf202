// The header of an encrypted backup of Hiqlite, as its library cryptr writes it. server/backup/restore/hiqlite_backup.h reads the rest. Pure.
//
//   0             1                        2          4                      6                  n
//   | u8 version 1 | u8 1: ChaCha20-Poly1305 | u16 n | u16 KiB of a chunk | name of the key |  big-endian
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace exec {

struct EncryptedHeader {
  static constexpr std::size_t kFixedSize = 6;
  std::size_t key_name_size = 0;
  std::size_t chunk_size = 0;  // bytes of plain text
};

// `head`: the first bytes of a file. Nothing: it is no such backup.
inline std::optional<EncryptedHeader> encrypted_header_of(std::string_view head) {
  constexpr std::size_t kKeyNameMin = 2;
  constexpr std::size_t kKeyNameMax = 64;
  constexpr std::size_t kChunkKibMax = 1024;
  if (head.size() < EncryptedHeader::kFixedSize || !head.starts_with("\x01\x01")) return std::nullopt;
  const auto u16 = [head](std::size_t at) {
    return std::size_t{static_cast<unsigned char>(head[at])} << 8 | static_cast<unsigned char>(head[at + 1]);
  };
  const std::size_t name = u16(2) - EncryptedHeader::kFixedSize;
  if (name < kKeyNameMin || name > kKeyNameMax || u16(4) == 0 || u16(4) > kChunkKibMax) return std::nullopt;
  return EncryptedHeader{name, u16(4) << 10};
}

// Follows the name of such a file, where a SQLite file is expected.
inline constexpr char kIsEncryptedBackup[] =
    "is an encrypted backup of Hiqlite; with its ENC_KEYS set, `hiqlite restore --from FILE -o plain.db` makes a plain "
    "one";

}  // namespace exec
