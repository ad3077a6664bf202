// Fuzz target: the files of Hiqlite (exec/hiqlite_files/formats.h, server/backup/restore/hiqlite_backup.h). A quorum is among the nodes. The
// last write is within the log. Only what was encrypted with the key decrypts: whole, to the same bytes, and not when it is cut or changed.
//
// input: the bytes, for every parser; and the plain text of a backup
#include <sodium.h>

#include <array>
#include <optional>

#include "exec/hiqlite_files/formats.h"
#include "server/backup/restore/hiqlite_backup.h"
#include "tests/fuzz/fuzz.h"

namespace {

using base::Bytes;
using base::ByteView;

constexpr std::size_t kChunk = 1024;
constexpr std::string_view kHeader{"\1\1\0\x08\0\1k1noncepr", 15};

class Memory final : public backup::Input, public backup::Output {
 public:
  explicit Memory(ByteView bytes) : rest_(bytes) {}
  base::Result<std::size_t> read(base::MutableByteView out) override {
    const ByteView part = rest_.bytes(out.size());
    std::copy(part.begin(), part.end(), out.begin());
    return part.size();
  }
  base::Status write(ByteView bytes) override {
    written.raw(bytes);
    return {};
  }
  [[nodiscard]] std::string name() const override { return "memory"; }
  base::Writer written;

 private:
  fuzz::Input rest_;
};

// With a key of zeros.
std::optional<Bytes> decrypted(ByteView file) {
  static const backup::Keys kKeys = *backup::Keys::parse({"k1/" + std::string(43, 'A') + "="}, "");
  Memory memory(file);
  if (!backup::read_hiqlite_backup(memory, memory, kKeys, backup::Extent::kWhole)) return std::nullopt;
  return memory.written.take();
}

Bytes encrypted(ByteView plain) {
  Bytes file = base::copy_of(base::view_of(kHeader));
  const std::array<unsigned char, 32> key{};
  std::array<unsigned char, 12> nonce{'n', 'o', 'n', 'c', 'e', 'p', 'r'};
  for (fuzz::Input rest(plain); nonce[11] == 0; ++nonce[10]) {
    const ByteView chunk = rest.bytes(kChunk);
    nonce[11] = rest.empty() ? 1 : 0;
    std::array<unsigned char, kChunk + 16> sealed{};
    std::transform(chunk.begin(), chunk.end(), sealed.begin(), std::to_integer<unsigned char>);
    crypto_aead_chacha20poly1305_ietf_encrypt(sealed.data(), nullptr, sealed.data(), chunk.size(), nullptr, 0, nullptr,
                                              nonce.data(), key.data());
    const ByteView bytes = std::as_bytes(std::span(sealed)).first(chunk.size() + 16);
    file.insert(file.end(), bytes.begin(), bytes.end());
  }
  return file;
}

void check_backup(ByteView input) {
  if (const auto plain = decrypted(input)) {
    FUZZ_REQUIRE(base::text_of(input).starts_with("SQLite") ? *plain == base::copy_of(input)
                                                            : plain->size() + kHeader.size() + 16 <= input.size());
    fuzz::accepted();
  }
  Bytes file = encrypted(input);
  FUZZ_REQUIRE(decrypted(file) == base::copy_of(input));
  const std::size_t at = base::xxh3(input) % file.size();
  FUZZ_REQUIRE(!decrypted(ByteView(file).first(at)));
  file[at] ^= std::byte{0x40};
  FUZZ_REQUIRE(!decrypted(file) || (at == 5 && input.size() <= kChunk));  // one chunk may claim to be larger
}

void put_position(base::Writer& out, std::uint64_t index) {
  for (const std::uint64_t number : {std::uint64_t{1}, std::uint64_t{1}, index}) out.u64(number);
}

Bytes metadata_of_three() {
  base::Writer out;
  out.u8(1);
  put_position(out, 9);
  out.u8(0);
  for (const unsigned number : {1U, 3U, 1U, 2U, 3U, 3U, 1U, 2U, 3U, 0U, 0U, 0U}) out.u64(number);
  return out.take();
}

// A write, then a backup.
Bytes log_of_two() {
  base::Writer out;
  out.raw(base::view_of("HQL_WAL\x01"));
  for (const std::uint64_t index : {1U, 2U}) out.u64(__builtin_bswap64(index));
  for (const std::uint32_t offset : {32U, 129U}) out.u32(__builtin_bswap32(offset));
  for (const std::uint64_t index : {1U, 2U}) {
    out.u64(__builtin_bswap64(index));
    out.u32(0);
    out.u32(__builtin_bswap32(32));
    put_position(out, index);
    out.u32(1);
    out.u32(index == 1 ? 0 : 5);
    out.u8(0);
  }
  return out.take();
}

}  // namespace

void fuzz::run(ByteView input) {
  if (const auto metadata = exec::decode_hiqlite_metadata(input)) {
    FUZZ_REQUIRE(metadata->quorum <= metadata->nodes && 2 * metadata->quorum >= metadata->nodes);
    FUZZ_CANARY(metadata->nodes == 3 && metadata->applied > 9);
    accepted();
  }
  if (const auto written = exec::last_write_in_hiqlite_log(input)) {
    FUZZ_REQUIRE(*written <= __builtin_bswap64(base::load_u64(&input[16])));
    accepted();
  }
  check_backup(input);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  return {{"valid-metadata", metadata_of_three()},
          {"valid-log", log_of_two()},
          {"valid-backup", encrypted(Bytes(kChunk + 100, std::byte{7}))},
          {"valid-plain", base::copy_of(base::view_of("SQLite format 3"))}};
}
