// SQL's blob literal, x'00ff', as a parameter: of `hiqlite exec`, and in the JSON of rqlite's clients. Any thread.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/value.h"

namespace base {

// Nothing: `text` is not such a literal.
inline std::optional<Blob> blob_of_literal(std::string_view text) {
  if (text.size() < 3 || text.size() % 2 == 0 || (text[0] != 'x' && text[0] != 'X') || text[1] != '\'' ||
      text.back() != '\'')
    return std::nullopt;
  Blob blob;
  for (const char* at = &text[2]; at != &text.back(); at += 2) {
    std::uint8_t byte = 0;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return std::nullopt;
    blob.bytes.push_back(std::byte{byte});
  }
  return blob;
}

}  // namespace base
