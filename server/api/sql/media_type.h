// JSON or MessagePack: what the headers Content-Type and Accept of a request choose (RFC 9110, 8.3 and 12.5.1). Any thread.
#pragma once

#include <cstdint>

#include "server/http/request.h"

namespace http {

inline constexpr char kMsgpack[] = "application/msgpack";

enum class Format : std::uint8_t { kJsonText, kMessagePack };

// JSON, unless Content-Type names MessagePack.
Format format_of_body(const Request& request);
// JSON, unless Accept names MessagePack and gives no other type a higher weight.
Format format_of_answer(const Request& request);

}  // namespace http
