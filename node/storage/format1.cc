// See format1.h. Each conversion inserts the fields that format 1 lacks, and lets the decoder of format 2 check the result.
#include "node/storage/format1.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/checksum.h"

namespace node {
namespace {

using base::Bytes;
using base::ByteView;
using base::Reader;
using base::Result;
using base::Writer;

constexpr std::size_t kFormat1SlotHeaderSize = 24;

base::Error not_format1(const std::string& what) {
  return base::make_error(base::Code::kCorrupt, what + " is not valid in format 1");
}

// Format 2 has `stays` behind each member.
void convert_members(Reader& in, Writer& out) {
  const std::uint32_t count = in.u32();
  out.u32(count);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    out.raw(in.raw(16));  // id, incarnation
    out.blob(in.blob());  // Raft address
    out.blob(in.blob());  // API address
    out.u8(0);
  }
}

Result<Bytes> convert_configuration(ByteView bytes) {
  Reader in(bytes);
  Writer out;
  out.u32(in.u32());         // version, reserved
  convert_members(in, out);  // voters
  const std::uint32_t outgoing = in.u32();
  out.u32(outgoing);
  out.raw(in.raw(std::size_t{outgoing} * 16));
  convert_members(in, out);  // learners
  out.u32(0);                // removed
  if (!in.at_end() || !raft::decode_configuration(out.view())) return not_format1("the configuration");
  return out.take();
}

// Format 2 has the length of "Joined" between the header and the body.
Result<Bytes> convert_transaction(ByteView bytes) {
  Reader in(bytes);
  in.u32();                                 // type, version, flags, page size
  for (int i = 0; i < 3; ++i) in.varint();  // database, parent term and index
  in.raw(24);                               // digest before and after, incarnation of the origin
  for (int i = 0; i < 8; ++i) in.varint();  // boot, sequence, lease term and id, pages, requests, patches, parts
  if (!in.ok()) return not_format1("the transaction");
  Writer out;
  out.buffer().reserve(bytes.size() + 1);
  out.raw(bytes.first(bytes.size() - in.remaining()));
  out.varint(0);
  out.raw(bytes.last(in.remaining()));
  if (!pages::decode_tx_header(out.view())) return not_format1("the transaction");
  return out.take();
}

Result<Meta> decode_format1_meta(ByteView body) {
  Reader in(body);
  Writer out;
  out.raw(in.raw(1 + 3 * 8 + 2 * 16 + 16));  // version, node, incarnation, boot, two ballots, log id of the floor
  if (const ByteView configuration = in.blob(); configuration.empty()) {
    out.blob({});
  } else {
    HQL_ASSIGN(converted, convert_configuration(configuration));
    out.blob(converted);
  }
  // The floor of the second group, which was never used.
  const ByteView unused = in.raw(16 + 4);
  if (std::any_of(unused.begin(), unused.end(), [](std::byte each) { return each != std::byte{0}; })) in.fail();
  out.u32(0);              // former members
  out.raw(in.raw(16));     // log id of the catalogue
  out.u64(0);              // its time
  out.raw(in.raw(1 + 8));  // formed, last drop
  out.u64(0);              // no shared state
  out.raw(in.raw(in.remaining()));
  out.u64(0);  // nothing was copied
  out.u8(0);   // others
  auto meta = decode_meta(out.view());
  if (!in.ok() || !meta) return not_format1("meta: the slot");
  return meta;
}

}  // namespace

Result<MetaSlot> decode_format1_meta_slot(ByteView bytes) {
  Reader in(bytes);
  const bool magic = base::text_of(in.raw(8)) == "HQLMETA1";
  const std::uint64_t generation = in.u64();
  const std::uint32_t length = in.u32();
  const std::uint32_t crc = in.u32();
  const ByteView body = in.raw(length);
  if (!in.ok() || !magic || crc != base::crc32c(body, base::crc32c(bytes.first(kFormat1SlotHeaderSize - 4))))
    return base::make_error(base::Code::kCorrupt, "meta: incomplete slot");
  HQL_ASSIGN(meta, decode_format1_meta(body));
  return MetaSlot{generation, std::move(meta)};
}

base::Status convert_format1_entry(base::Entry& entry) {
  const ByteView payload = base::view_of(entry.payload);
  const bool configuration = entry.kind == base::EntryKind::kConfig;
  const bool transaction = entry.kind == base::EntryKind::kData && !payload.empty() &&
                           payload.front() == static_cast<std::byte>(pages::EntryType::kTx);
  if (!configuration && !transaction) return base::ok();
  auto converted = configuration ? convert_configuration(payload) : convert_transaction(payload);
  if (!converted)
    return base::make_error(base::Code::kCorrupt,
                            "entry " + std::to_string(entry.id.index.value) + ": " + converted.error().message);
  entry.payload = base::share(std::move(*converted));
  return base::ok();
}

}  // namespace node
