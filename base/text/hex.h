// Bytes as text for people and for signatures. Any thread.
#pragma once

#include <string>

#include "base/bytes.h"

namespace base {

// Two lower-case digits for each byte.
inline std::string hex(ByteView bytes) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const std::byte each : bytes) {
    out += kDigits[std::to_integer<unsigned>(each) >> 4U];
    out += kDigits[std::to_integer<unsigned>(each) & 15U];
  }
  return out;
}

}  // namespace base
