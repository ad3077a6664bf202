// 0      1         9             17     25        33
// | kind | request | incarnation | boot | timeout |  little-endian
#include "node/session/renewal_message.h"

namespace node {

base::Bytes encode(const RenewalMessage& message) {
  base::Writer out;
  out.u8(static_cast<std::uint8_t>(message.kind));
  out.u64(message.request);
  out.u64(message.keep.session.incarnation.value);
  out.u64(message.keep.session.boot);
  out.u64(static_cast<std::uint64_t>(message.keep.timeout));
  return out.take();
}

base::Result<RenewalMessage> decode_renewal_message(base::ByteView body) {
  base::Reader in(body);
  const RenewalMessage message{static_cast<RenewalMessage::Kind>(in.u8()),
                               in.u64(),
                               {{base::Incarnation{in.u64()}, in.u64()}, static_cast<base::Micros>(in.u64())}};
  if (!in.at_end() || message.kind < RenewalMessage::Kind::kAsk || message.kind > RenewalMessage::Kind::kUseLog ||
      !cache::check(message.keep))
    return base::make_error(base::Code::kProtocol, "malformed renewal frame");
  return message;
}

}  // namespace node
