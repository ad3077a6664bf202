// Base64 (RFC 4648, section 4), by OpenSSL. For less than 2 GiB. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "base/bytes.h"

namespace base {

std::string base64(ByteView bytes);
// Replaces `out`. False unless `text` is complete, padded groups, without white space.
bool decode_base64(std::string_view text, Bytes& out);

}  // namespace base
