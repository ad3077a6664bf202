// See utf8.h.
#include "base/text/utf8.h"

#include <cstring>

namespace base {
namespace {

// Of the first one. 0: it is not valid, or not whole.
std::size_t size_of_character(std::string_view text) {
  const auto byte = [text](std::size_t at) { return static_cast<unsigned char>(text[at]); };
  const unsigned first = byte(0);
  if (first < 0x80) return 1;
  const std::size_t size = first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
  if (size == 0 || text.size() < size) return 0;
  const unsigned low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  const unsigned high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  if (byte(1) < low || byte(1) > high) return 0;
  for (std::size_t at = 2; at < size; ++at)
    if ((byte(at) & 0xc0U) != 0x80) return 0;
  return size;
}

}  // namespace

std::size_t utf8_prefix(std::string_view text) {
  constexpr std::uint64_t kHighBits = 0x8080808080808080;
  std::size_t at = 0;
  while (at < text.size()) {
    std::uint64_t eight = kHighBits;
    if (text.size() - at >= sizeof eight) std::memcpy(&eight, text.data() + at, sizeof eight);
    const std::size_t size = (eight & kHighBits) == 0 ? sizeof eight : size_of_character(text.substr(at));
    if (size == 0) break;
    at += size;
  }
  return at;
}

void append_utf8(std::string& out, std::uint32_t point) {
  constexpr std::uint32_t kFirstByte[] = {0, 0xc0, 0xe0, 0xf0};
  const unsigned more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  out += static_cast<char>(kFirstByte[more] | point >> (6 * more));
  for (unsigned left = more; left-- > 0;) out += static_cast<char>(0x80U | (point >> (6 * left) & 0x3fU));
}

}  // namespace base
