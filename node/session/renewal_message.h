// The frames that renew a session at the leader (node/session/renewals.h). Value type.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/result.h"
#include "cache/command.h"

namespace node {

struct RenewalMessage {
  enum class Kind : std::uint8_t {
    kAsk = 1,
    kRenewed = 2,
    kUseLog = 3,  // the session may have ended
  };
  Kind kind = Kind::kAsk;
  std::uint64_t request = 0;
  cache::KeepSession keep;
};
base::Bytes encode(const RenewalMessage& message);
base::Result<RenewalMessage> decode_renewal_message(base::ByteView body);  // kProtocol; hostile input (R18)

}  // namespace node
