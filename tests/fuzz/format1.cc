// Fuzz target: the decoders of format 1 (node/storage/format1.h, wal/format1.h). What they accept is valid in format 2 after the
// conversion, and no meta slot or segment header is valid in both formats.
//
// input: mode u8 % 5: 0 body of a meta slot, 1 configuration, 2 data entry, 3 segment header, 4 batch; checksums are made right
#include "node/storage/format1.h"

#include "tests/fuzz/fuzz.h"
#include "wal/format1.h"

namespace {

using base::Bytes;
using base::ByteView;
using base::Writer;

constexpr std::size_t kBatchHeader = 96;
constexpr std::size_t kRecordHeader = 32;

void check_meta(ByteView body) {
  Writer slot;
  slot.raw(base::view_of("HQLMETA1"));
  slot.u64(1);
  slot.u32(static_cast<std::uint32_t>(body.size()));
  slot.u32(base::crc32c(body, base::crc32c(slot.view())));
  slot.raw(body);
  const auto old = node::decode_format1_meta_slot(slot.view());
  if (!old) return;
  fuzz::accepted();
  FUZZ_CANARY(old->meta.boot != 7);
  FUZZ_REQUIRE(!node::decode_meta_slot(slot.view()));
  const Bytes migrated = node::encode(*old);
  FUZZ_REQUIRE(node::decode_meta_slot(migrated).has_value());
  FUZZ_REQUIRE(!node::decode_format1_meta_slot(migrated));
}

void check_entry(base::EntryKind kind, ByteView payload) {
  const base::SharedBytes before = base::share(base::copy_of(payload));
  base::Entry entry{{base::Term{1}, base::Index{1}}, kind, before};
  const base::Status converted = node::convert_format1_entry(entry);
  if (!converted) FUZZ_REQUIRE(converted.error().code == base::Code::kCorrupt && entry.payload == before);
  if (entry.payload == before) return;
  fuzz::accepted();
  if (kind == base::EntryKind::kConfig) {
    FUZZ_REQUIRE(raft::decode_configuration(*entry.payload).has_value());
    return;
  }
  const auto header = pages::decode_tx_header(*entry.payload);
  FUZZ_REQUIRE_OK(header);
  FUZZ_REQUIRE(header->joined.empty() && entry.size() == payload.size() + 1);
}

void check_segment_header(Bytes block) {
  block.resize(wal::kBlockSize);
  base::store_u32(block.data(), base::crc32c(ByteView(block).subspan(4)));
  const auto header = wal::kFormat1Layout.segment_header(block);
  if (!header) return;
  fuzz::accepted();
  FUZZ_REQUIRE(!wal::decode_segment_header(block));
  const Bytes migrated = wal::encode(*header);
  const auto again = wal::decode_segment_header(migrated);
  FUZZ_REQUIRE_OK(again);
  FUZZ_REQUIRE(*again == *header && !wal::is_format1_header(migrated));
}

void set_checksums(Bytes& batch) {
  const std::uint32_t seed = wal::record_seed(base::load_u64(&batch[8]));
  const std::size_t end = std::min<std::size_t>(batch.size(), base::load_u32(&batch[44]));
  std::uint32_t chain = 0;
  for (std::size_t at = kBatchHeader; at + kRecordHeader <= end;) {
    const std::size_t length = base::load_u32(&batch[at + 4]);
    if (length > end - at - kRecordHeader) break;
    base::store_u32(&batch[at], base::crc32c({&batch[at + 4], kRecordHeader - 4 + length}, seed));
    chain = base::crc32c({&batch[at], 4}, chain);
    at += wal::align_up(kRecordHeader + length, wal::kRecordAlignment);
  }
  base::store_u32(&batch[52], chain);
  base::store_u32(batch.data(), base::crc32c({&batch[4], kBatchHeader - 4}));
}

void check_batch(Bytes batch) {
  if (batch.size() >= kBatchHeader) set_checksums(batch);
  const auto header = wal::kFormat1Layout.batch_header(batch);
  if (!header) return;
  const auto records = wal::decode_records(*header, batch, wal::kFormat1Layout);
  if (!records) return;
  fuzz::accepted();
  std::size_t size = kBatchHeader;
  for (const wal::Record& record : *records) {
    FUZZ_REQUIRE(record.payload.size() == record.header.length && record.header.time == 0);
    size += record.size;
  }
  FUZZ_REQUIRE(size == header->length);
}

Bytes sample_configuration() {
  Writer out;
  out.u32(1);  // version
  out.u32(1);  // voters
  out.u64(1);
  out.u64(17);
  out.text("a:1");
  out.text("a:2");
  out.u64(0);  // no outgoing voters, no learners
  return out.take();
}

Bytes sample_meta() {
  Writer out;
  out.u8(1);
  for (int i = 0; i < 9; ++i) out.u64(7);  // up to the log id of the floor
  out.blob(sample_configuration());
  out.raw(Bytes(20));                      // the second group
  for (int i = 0; i < 2; ++i) out.u64(9);  // log id of the catalogue
  out.u8(1);
  out.u64(0);
  out.u32(1);  // databases
  for (int i = 0; i < 2; ++i) out.u64(3);
  out.text("app.db");
  out.u32(4096);
  for (int i = 0; i < 3; ++i) out.u64(5);
  out.u32(2);
  return out.take();
}

Bytes sample_transaction() {
  Writer out;
  out.u32(0x0c000101);  // a transaction, version 1, not compressed, pages of 4096 bytes
  for (int i = 0; i < 3; ++i) out.varint(3);
  for (int i = 0; i < 3; ++i) out.u64(11);
  for (int i = 0; i < 5; ++i) out.varint(2);
  for (int i = 0; i < 3; ++i) out.varint(0);  // requests, patches, parts
  out.varint(1);                              // length of the body
  out.varint(0);
  return out.take();
}

Bytes sample_segment_header() {
  Bytes block(648);
  base::store_u32(&block[4], wal::kSegmentMagic);
  base::store_u32(&block[8], 1);
  base::store_u32(&block[12], 4096);
  base::store_u64(&block[16], 65536);
  for (const std::size_t at : {24U, 40U, 128U, 640U}) base::store_u64(&block[at], 1);
  return block;
}

Bytes sample_batch() {
  Bytes batch(kBatchHeader + kRecordHeader + 8);
  base::store_u32(&batch[4], wal::kBatchMagic);
  base::store_u64(&batch[24], 1);
  base::store_u32(&batch[44], static_cast<std::uint32_t>(batch.size()));
  base::store_u32(&batch[48], 1);
  base::store_u32(&batch[kBatchHeader + 4], 5);
  base::store_u32(&batch[kBatchHeader + 8], 0x030101);  // an entry of group 1, with data
  base::store_u32(&batch[kBatchHeader + 12], 5);
  return batch;
}

}  // namespace

void fuzz::run(base::ByteView input) {
  Input in(input);
  switch (in.u8() % 5) {
    case 0:
      return check_meta(in.rest());
    case 1:
      return check_entry(base::EntryKind::kConfig, in.rest());
    case 2:
      return check_entry(base::EntryKind::kData, in.rest());
    case 3:
      return check_segment_header(base::copy_of(in.rest()));
    default:
      return check_batch(base::copy_of(in.rest()));
  }
}

std::vector<fuzz::Seed> fuzz::seeds() {
  return {{"valid-meta", chosen(0, sample_meta())},
          {"valid-configuration", chosen(1, sample_configuration())},
          {"valid-transaction", chosen(2, sample_transaction())},
          {"valid-segment-header", chosen(3, sample_segment_header())},
          {"valid-batch", chosen(4, sample_batch())}};
}
