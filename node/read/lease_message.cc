// 0      1      9         17      25        27
// | kind | term | request | index | time_ms |  little-endian; only a grant above the default has time_ms
#include "node/read/lease_message.h"

namespace node {

base::Bytes encode(const ReadLeaseMessage& message) {
  base::Writer out;
  out.u8(static_cast<std::uint8_t>(message.kind));
  out.u64(message.term.value);
  out.u64(message.request);
  out.u64(message.index.value);
  if (message.time != kReadLeaseTime) out.u16(static_cast<std::uint16_t>(message.time / base::kMillisecond));
  return out.take();
}

base::Result<ReadLeaseMessage> decode_read_lease_message(base::ByteView body) {
  using Kind = ReadLeaseMessage::Kind;
  base::Reader in(body);
  const std::uint8_t kind = in.u8();
  const base::Term term{in.u64()};
  const std::uint64_t request = in.u64();
  const base::Index index{in.u64()};
  base::Micros time = kReadLeaseTime;
  if (in.ok() && !in.at_end() && kind == static_cast<std::uint8_t>(Kind::kGrant)) {
    time = in.u16() * base::kMillisecond;
    if (time <= kReadLeaseTime || time > kReadLeaseTimeMax) in.fail();
  }
  if (!in.at_end() || kind < static_cast<std::uint8_t>(Kind::kAsk) || kind > static_cast<std::uint8_t>(Kind::kVisible))
    return base::make_error(base::Code::kProtocol, "malformed read lease frame");
  return ReadLeaseMessage{static_cast<Kind>(kind), term, request, index, time};
}

}  // namespace node
