// See format1.h. A header is rearranged into format 2, so that the decoders of format.cc check its limits.
#include "wal/format1.h"

#include <algorithm>
#include <optional>

#include "base/checksum.h"

namespace wal {

namespace {

constexpr std::size_t kFormat1BatchHeaderSize = 96;
constexpr std::size_t kFormat1RecordHeaderSize = 32;
constexpr std::size_t kCommonSize = 80;  // of the part of a segment header that both formats share
constexpr std::size_t kGroupAt = 128;
constexpr std::byte kDataGroup{1};

base::Result<SegmentHeader> decode_format1_segment_header(ByteView block) {
  if (!is_format1_header(block)) {
    HQL_TRY(decode_segment_header(block));  // names the damage, or the newer version
    return base::make_error(base::Code::kCorrupt, "segment header is of format 2, in a log of format 1");
  }
  base::Reader group(block.subspan(kGroupAt));
  const std::uint64_t next = group.u64();
  const std::uint64_t previous_term = group.u64();
  const ByteView floor = group.raw(16);
  const std::uint64_t rebased_from = group.u64();
  const ByteView known = group.raw(16);
  const std::uint32_t hard_state_size = group.u32();
  group.u32();

  base::Writer out;
  out.raw(block.first(kCommonSize));
  out.u64(rebased_from);
  out.u64(previous_term);
  out.u64(next - 1);  // 0 wraps around, and is then out of range
  out.raw(floor);
  out.u64(0);  // time of the floor
  out.raw(known);
  out.u32(std::to_integer<std::uint32_t>(block[kCommonSize]));
  out.u32(hard_state_size);
  out.raw(group.raw(kHardStateSizeMax));
  Bytes rearranged = out.take();
  rearranged.resize(kBlockSize);
  base::store_u32(rearranged.data(), base::crc32c(ByteView(rearranged).subspan(4)));
  return decode_segment_header(rearranged);
}

std::optional<BatchHeader> decode_format1_batch_header(ByteView bytes) {
  if (bytes.size() < kFormat1BatchHeaderSize || base::load_u32(&bytes[4]) != kBatchMagic) return std::nullopt;
  const std::uint32_t crc = base::load_u32(bytes.data());
  if (crc != base::crc32c(bytes.subspan(4, kFormat1BatchHeaderSize - 4))) return std::nullopt;
  Bytes shortened = base::copy_of(bytes.first(kBatchHeaderSize));
  base::store_u32(shortened.data(), base::crc32c(ByteView(shortened).subspan(4)));
  std::optional<BatchHeader> header = decode_batch_header(shortened);
  if (!header || header->length < kFormat1BatchHeaderSize) return std::nullopt;
  header->crc = crc;  // the next batch names this one
  return header;
}

std::optional<Record> decode_format1_record(ByteView bytes, std::uint32_t seed) {
  base::Reader in(bytes);
  Record record;
  RecordHeader& header = record.header;
  header.crc = in.u32();
  header.length = in.u32();
  const std::uint8_t type = in.u8();
  const std::byte group{in.u8()};
  header.kind = static_cast<base::EntryKind>(in.u8());
  in.u8();
  header.total = in.u32();
  header.index = Index(in.u64());
  header.term = Term(in.u64());
  record.payload = in.raw(header.length);
  if (!in.ok()) return std::nullopt;
  if (header.crc != base::crc32c(bytes.subspan(4, kFormat1RecordHeaderSize - 4 + header.length), seed))
    return std::nullopt;
  if (type < 1 || type > static_cast<std::uint8_t>(RecordType::kLast) || group != kDataGroup) return std::nullopt;
  header.type = static_cast<RecordType>(type);
  if (header.total > kEntrySizeMax || header.length > header.total) return std::nullopt;
  if (std::max(header.index.value, header.term.value) > kNumberMax) return std::nullopt;
  if (header.type == RecordType::kHardState && header.length > kHardStateSizeMax) return std::nullopt;
  record.size = align_up(kFormat1RecordHeaderSize + header.length, kRecordAlignment);
  return record;
}

}  // namespace

const Layout kFormat1Layout{kFormat1BatchHeaderSize, kFormat1RecordHeaderSize, decode_format1_segment_header,
                            decode_format1_batch_header, decode_format1_record};

base::Result<bool> is_format1_log(base::Env& env, const std::string& dir) {
  HQL_ASSIGN(names, env.list(dir));
  const std::string prefix = dir + "/";
  bool found = false;
  for (const std::string& name : names) {
    if (!sequence_of(name)) continue;
    HQL_ASSIGN(file, env.open(prefix + name, base::OpenMode::kReadOnly));
    Bytes blocks(kDataStart);
    HQL_TRY(file->read(0, blocks));
    for (const std::size_t offset : {std::size_t{0}, std::size_t{kBlockSize}}) {
      const ByteView block = ByteView(blocks).subspan(offset, kBlockSize);
      if (decode_segment_header(block)) return false;  // a node would open this log as it is
      found = found || kFormat1Layout.segment_header(block).has_value();
    }
  }
  return found;
}

}  // namespace wal
