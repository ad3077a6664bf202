// See formats.h.
#include "exec/hiqlite_files/formats.h"

#include <algorithm>
#include <string_view>

namespace exec {
namespace {

constexpr std::string_view kLogMagic = "HQL_WAL\x01";
constexpr std::size_t kLogHeaderSize = 32;
constexpr std::uint32_t kRequest = 1;
constexpr std::uint32_t kBackup = 5;
constexpr std::uint32_t kRoundTrip = 6;
constexpr std::uint64_t kIndexMax = std::uint64_t{1} << 62;  // an index must fit into a counter

base::Error unknown_format() { return base::make_error(base::Code::kCorrupt, "damaged, or of an unknown version"); }

std::uint64_t index_of_position(base::Reader& in) {
  in.raw(2 * sizeof(std::uint64_t));
  const std::uint64_t index = in.u64();
  if (index > kIndexMax) in.fail();
  return index;
}

std::uint64_t index_of_optional_position(base::Reader& in) {
  const std::uint8_t present = in.u8();
  if (present > 1) in.fail();
  return present == 1 ? index_of_position(in) : 0;
}

// Of things that take at least 8 bytes each.
std::uint64_t count(base::Reader& in) {
  const std::uint64_t number = in.u64();
  if (number > in.remaining() / sizeof(std::uint64_t)) in.fail();
  return in.ok() ? number : 0;
}

}  // namespace

base::Result<HiqliteMetadata> decode_hiqlite_metadata(base::ByteView row) {
  base::Reader in(row);
  HiqliteMetadata metadata;
  metadata.applied = index_of_optional_position(in);
  index_of_optional_position(in);
  std::uint64_t fewest_voters = UINT64_MAX;
  const std::uint64_t sets = count(in);
  for (std::uint64_t set = 0; set < sets; ++set) {
    const std::uint64_t voters = count(in);
    in.raw(voters * sizeof(std::uint64_t));
    fewest_voters = std::min(fewest_voters, voters);
  }
  metadata.nodes = count(in);
  if (!in.ok() || (sets > 0 && (fewest_voters == 0 || fewest_voters > metadata.nodes))) return unknown_format();
  // A committed entry is on a majority of the voters, so as many as the rest of them may be missing.
  metadata.quorum = metadata.nodes - (sets > 0 ? (fewest_voters - 1) / 2 : 0);
  return metadata;
}

base::Result<std::uint64_t> last_write_in_hiqlite_log(base::ByteView file) {
  base::Reader header(file);
  const bool is_log = base::text_of(header.raw(kLogMagic.size())) == kLogMagic;
  header.u64();
  const std::uint64_t last = __builtin_bswap64(header.u64());
  const std::uint32_t start = __builtin_bswap32(header.u32());
  if (!is_log || file.size() < kLogHeaderSize || start > file.size()) return unknown_format();
  std::uint64_t last_write = 0;
  if (start == 0) return last_write;
  // What follows the entry `last` was cut off by a leader.
  for (base::Reader in(file.subspan(start));; in.u8()) {
    const std::uint64_t index = __builtin_bswap64(in.u64());
    in.u32();
    base::Reader entry(in.raw(__builtin_bswap32(in.u32())));
    const bool is_in_place = index_of_position(entry) == index && index <= last;
    const std::uint32_t request = entry.u32() == kRequest ? entry.u32() : kRoundTrip;
    if (!entry.ok() || !is_in_place) return unknown_format();
    if (request != kBackup && request != kRoundTrip) last_write = index;
    if (index == last) return last_write;
  }
}

}  // namespace exec
