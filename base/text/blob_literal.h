// SQL's blob literal, x'00ff': in parameters of `hiqlite exec` and of rqlite's clients, and in imported files. Any thread.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

namespace base {

// Into a std::string or Bytes, whose memory is reused. False: `text` is not such a literal.
template <class Buffer>
bool decode_blob_literal(std::string_view text, Buffer& bytes) {
  if (text.size() < 3 || text[1] != '\'' || (text[0] != 'x' && text[0] != 'X') || text.back() != '\'' ||
      text.size() % 2 == 0)
    return false;
  bytes.clear();
  for (const char* at = &text[2]; at != &text.back(); at += 2) {
    std::uint8_t byte = 0;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return false;
    bytes.push_back(static_cast<typename Buffer::value_type>(byte));
  }
  return true;
}

}  // namespace base
