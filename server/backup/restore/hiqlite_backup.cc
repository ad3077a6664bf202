// See hiqlite_backup.h.
#include "server/backup/restore/hiqlite_backup.h"

#include <sodium.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "exec/hiqlite_files/encrypted_header.h"

namespace backup {
namespace {

using base::Bytes;
using base::Code;
using base::Result;
using base::Status;

constexpr std::size_t kNoncePrefixSize = 7;
constexpr std::size_t kTagSize = crypto_aead_chacha20poly1305_ietf_ABYTES;
using Nonce = std::array<std::byte, crypto_aead_chacha20poly1305_ietf_NPUBBYTES>;

Result<Bytes> read_up_to(Input& from, std::size_t size) {
  Bytes bytes(size);
  HQL_ASSIGN(count, from.read(bytes));
  bytes.resize(count);
  return bytes;
}

// In place.
bool decrypt_chunk(Bytes& chunk, const Nonce& nonce, const Key& key) {
  if (chunk.size() < kTagSize) return false;
  auto* const bytes = reinterpret_cast<unsigned char*>(chunk.data());
  const int rc = crypto_aead_chacha20poly1305_ietf_decrypt(bytes, nullptr, nullptr, bytes, chunk.size(), nullptr, 0,
                                                           reinterpret_cast<const unsigned char*>(nonce.data()),
                                                           reinterpret_cast<const unsigned char*>(key.data()));
  chunk.resize(chunk.size() - kTagSize);
  return rc == 0;
}

Status decrypt(Input& from, const exec::EncryptedHeader& header, Output& to, const Keys& keys, Extent extent) {
  if (sodium_init() < 0) return base::make_error(Code::kInternal, "libsodium cannot be used");
  std::string name(header.key_name_size, '\0');
  Nonce nonce{};
  HQL_TRY(from.read_all(std::as_writable_bytes(std::span(name))));
  HQL_TRY(from.read_all(std::span(nonce).first(kNoncePrefixSize)));
  if (!std::all_of(name.begin(), name.end(), [](char letter) { return letter >= ' ' && letter <= '~'; }))
    return base::make_error(Code::kCorrupt, from.name() + " is damaged: its header names no key");
  const auto key = keys.find(name);
  if (!key) return base::make_error(Code::kConfig, from.name() + ": " + key.error().message + ", or to ENC_KEYS");
  HQL_ASSIGN(chunk, read_up_to(from, header.chunk_size + kTagSize));
  for (std::uint32_t number = 0;; ++number) {
    HQL_ASSIGN(next, read_up_to(from, header.chunk_size + kTagSize));
    base::store_be32(&nonce[kNoncePrefixSize], number);
    nonce.back() = next.empty() ? std::byte{1} : std::byte{0};
    if (!decrypt_chunk(chunk, nonce, *key))
      return base::make_error(Code::kCorrupt,
                              from.name() + " is damaged or cut off" +
                                  (number == 0 ? ", or \"" + name + "\" in enc_keys is not the key that Hiqlite had"
                                               : " after " + std::to_string(number * header.chunk_size) + " bytes") +
                                  "; Hiqlite keeps plain backups in state_machine/backups of its data directory");
    HQL_TRY(to.write(chunk));
    if (next.empty() || extent == Extent::kBeginning) return {};
    chunk = std::move(next);
  }
}

}  // namespace

Status read_hiqlite_backup(Input& from, Output& to, const Keys& keys, Extent extent) {
  HQL_ASSIGN(head, read_up_to(from, exec::EncryptedHeader::kFixedSize));
  if (const auto header = exec::encrypted_header_of(base::text_of(head)))
    return decrypt(from, *header, to, keys, extent);
  if (base::text_of(head) != "SQLite")
    return base::make_error(Code::kCorrupt,
                            from.name() + " is neither a SQLite file nor an encrypted backup of Hiqlite");
  HQL_TRY(to.write(head));
  return extent == Extent::kWhole ? copy(from, to) : base::ok();
}

}  // namespace backup
