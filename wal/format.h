// Bytes of a log segment: segment header, batch header, record header. Encoders and decoders only, no I/O.
// Called by the writer, recovery and dump; any thread.
// docs/internals/formats.md, "Log", explains the same bytes. All little-endian.
//
// Segment file `<sequence, 16 hex digits>.seg`, `segment_size` bytes at most:
//   0       4096     8192
//   | header | header | batch | batch | ...          both headers are the same block (one may rot)
//
// Segment header block (4096 bytes, zero where nothing is named):
//   0 crc32c of 4..4096 | 4 magic "HQLS" | 8 version u32 | 12 block size u32 | 16 segment size u64 | 24 sequence u64 | 32 salt u64
//   40 first lsn u64 | 48 cluster u64 | 56 node u64 | 64 incarnation u64 | 72 settled from lsn u64 | 80 rebased from lsn u64
//   88 last term u64 | 96 last index u64 | 104 floor term u64 | 112 floor index u64 | 120 floor time u64
//   128 known term u64 | 136 known index u64
//   144 start u32 (1: in the middle of an append) | 148 hard state size u32 | 152 hard state, 256 bytes
//
// Batch: header, records, zeros up to the next block. Batch header (80 bytes):
//   0 crc32c of 4..80 | 4 magic "HQLB" | 8 salt u64 | 16 segment sequence u64 | 24 lsn u64 | 32 durable through lsn u64
//   40 block number u32 | 44 length u32 (header and records, without the zeros) | 48 record count u32 | 52 chain u32
//   56 crc of the batch before, u32 (0: first of its segment) | 60 flags u8 | 61 zeros
//   64 last term u64 | 72 last index u64    (of the log before this append)
//
// Record: header (40 bytes), payload, zeros up to a multiple of 8:
//   0 crc32c of 4..40 and payload, seeded with crc32c(salt) | 4 payload length u32 | 8 type u8 | 9 entry kind u8 | 10 zeros
//   12 total u32 (payload of the whole entry) | 16 index u64 | 24 term u64 | 32 time u64
// `chain` is the crc32c over the crc fields of the batch's records,
// in order. So no record can be replaced by another valid one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/ids.h"
#include "wal/log.h"

namespace wal {

using base::Bytes;
using base::ByteView;
using base::Lsn;
using base::Term;

inline constexpr std::uint32_t kSegmentMagic = 0x534c5148;  // "HQLS"
inline constexpr std::uint32_t kBatchMagic = 0x424c5148;    // "HQLB"
inline constexpr std::uint32_t kFormatVersion = 1;
inline constexpr std::size_t kBatchHeaderSize = 80;
inline constexpr std::size_t kRecordHeaderSize = 40;
inline constexpr std::size_t kRecordAlignment = 8;
inline constexpr std::uint64_t kDataStart = 2 * kBlockSize;  // first batch of a segment
inline constexpr std::uint64_t kSegmentSizeMin = std::uint64_t{64} << 10;
// Terms, indexes, times and LSNs never come near this number. A header that contains a larger one is not valid.
inline constexpr std::uint64_t kNumberMax = std::uint64_t{1} << 62;
inline constexpr std::uint64_t kSegmentSizeMax = std::uint64_t{1} << 30;  // offsets in a segment fit 32 bits
// The longest entry. It is split into as many fragments as needed. Proposals are much shorter (base::kEntryPayloadMax).
inline constexpr std::size_t kEntrySizeMax = std::size_t{1} << 30;
// The longest batch. This limits the buffers of the writer and of recovery.
inline constexpr std::size_t kBatchSizeMax = std::size_t{8} << 20;

constexpr std::uint64_t align_up(std::uint64_t value, std::uint64_t to) { return (value + to - 1) / to * to; }

enum class RecordType : std::uint8_t {
  kEntry = 1,
  kHardState = 2,
  kTruncate = 3,  // this index and all after it are gone
  kFloor = 4,     // entries up to (term, index) are not needed
  kReset = 5,     // the log is empty and starts after (term, index)
  kFirst = 6,     // fragments of one entry, in successive batches
  kMiddle = 7,
  kLast = 8,
};
const char* to_string(RecordType type);

// Batch flags. An append is one or more batches. It counts only when its last batch is there (recovery.cc).
inline constexpr std::uint8_t kFlagFirst = 1;  // begins an append; an earlier append that is not complete is void
inline constexpr std::uint8_t kFlagLast = 2;   // completes the append
inline constexpr std::uint8_t kFlagSeal = 4;   // a seal: no records; declares everything before it durable
inline constexpr std::uint8_t kFlagEcho = 8;   // an echo: second copy of the hard state, in a block of its own

// Whether the log can begin with this segment.
enum class SegmentStart : std::uint8_t { kClean = 0, kInsideAppend = 1 };

struct SegmentHeader {
  std::uint64_t segment_size = 0;
  std::uint64_t sequence = 0;
  std::uint64_t salt = 0;
  Lsn first_lsn;  // the segments before end just before this lsn: their batches from it on are cut off
  Identity identity;
  SegmentStart start = SegmentStart::kClean;
  Lsn settled_from;  // not 0: the unreadable batches from here to first_lsn are known and dealt with
  Lsn rebased_from;  // not 0: after damage; entries from here to first_lsn do not count (R12)
  LogId last;        // the log's last entry before this segment
  LogId floor;
  base::Micros floor_time = 0;
  LogId known;  // not {}: damage took the end of the log, which was at least this long before
  Bytes hard_state;
  bool operator==(const SegmentHeader&) const = default;
};

struct BatchHeader {
  std::uint64_t salt = 0;
  std::uint64_t sequence = 0;
  Lsn lsn;
  Lsn durable_through;
  std::uint32_t block = 0;
  std::uint32_t length = 0;
  std::uint32_t record_count = 0;
  std::uint32_t chain = 0;
  std::uint32_t previous_crc = 0;
  std::uint8_t flags = 0;
  LogId last;             // before this append
  std::uint32_t crc = 0;  // filled by decode and encode
};

struct RecordHeader {
  RecordType type = RecordType::kEntry;
  base::EntryKind kind = base::EntryKind::kNoop;
  std::uint32_t length = 0;
  std::uint32_t total = 0;
  Index index;
  Term term;
  base::Micros time = 0;  // of the entry; in kFloor and kReset: of the entry at the new floor
  std::uint32_t crc = 0;
};

// One block.
Bytes encode(const SegmentHeader& header);
// Errors: kCorrupt (not a segment header, rotten, or of format 1), kNewerFormat (a version this program does not know).
base::Result<SegmentHeader> decode_segment_header(ByteView block);

// Writes kBatchHeaderSize bytes at `at` and returns the header's crc.
std::uint32_t encode(const BatchHeader& header, std::byte* at);
// Nothing when magic, crc or a limit is wrong. This does not check that the header is in its place: see is_at().
std::optional<BatchHeader> decode_batch_header(ByteView bytes);
// Whether the header was written for this place. A copy elsewhere,
// or one from an earlier use of the file, is not a batch.
bool is_at(const BatchHeader& header, const SegmentHeader& segment, std::uint64_t offset);

// The start value for the crc of every record of a segment.
std::uint32_t record_seed(std::uint64_t salt);
// Writes the header of a payload that is already in the buffer,
// right behind the place for the header. Returns the record's crc.
std::uint32_t encode(const RecordHeader& header, std::byte* at, std::uint32_t seed);
// Reads and checks the header and payload at the start of `bytes`. Nothing when a limit or the crc is wrong.
struct Record {
  RecordHeader header;
  ByteView payload;
  std::size_t size = 0;  // with header and padding
};
std::optional<Record> decode_record(ByteView bytes, std::uint32_t seed);

// How the bytes of one on-disk format are read. Recovery and dump read both formats through this; only format 2 is written.
struct Layout {
  std::size_t batch_header_size;
  std::size_t record_header_size;
  base::Result<SegmentHeader> (*segment_header)(ByteView block);
  std::optional<BatchHeader> (*batch_header)(ByteView bytes);
  std::optional<Record> (*record)(ByteView bytes, std::uint32_t seed);
};
inline constexpr Layout kLayout{kBatchHeaderSize, kRecordHeaderSize, decode_segment_header, decode_batch_header,
                                decode_record};

// Reads the records of a batch and checks them and the chain.
// `batch` is `length` bytes, beginning with the batch header.
// Nothing when any part is wrong: a batch counts as a whole or not at all.
std::optional<std::vector<Record>> decode_records(const BatchHeader& header, ByteView batch,
                                                  const Layout& layout = kLayout);

// Whether `block` is an intact segment header of format 1 (wal/format1.h). Both formats say version 1.
// In format 1 the u64 at offset 640 is at least 1. In format 2 everything from offset 408 on is zero.
bool is_format1_header(ByteView block);

// Makes "0000000000000001.seg" from 1, and back. Nothing for other names.
std::string segment_name(std::uint64_t sequence);
std::optional<std::uint64_t> sequence_of(const std::string& name);

}  // namespace wal
