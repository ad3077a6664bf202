// See percent.h.
#include "base/text/percent.h"

#include <charconv>

#include "base/text/ascii.h"

namespace base {

std::string encode_percent(std::string_view text, std::string_view kept) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  constexpr std::string_view kUnreserved = "-._~";
  std::string out;
  for (const char letter : text) {
    const auto byte = static_cast<unsigned char>(letter);
    if (is_alphanumeric(letter) || kUnreserved.find(letter) != std::string_view::npos ||
        kept.find(letter) != std::string_view::npos)
      out += letter;
    else
      out += {'%', kDigits[byte >> 4U], kDigits[byte & 15U]};
  }
  return out;
}

bool decode_percent(std::string_view text, bool plus_is_space, std::string& out) {
  out.clear();
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = text[i] == '+' && plus_is_space ? ' ' : static_cast<unsigned char>(text[i]);
    if (byte == '%') {
      if (i + 2 >= text.size()) return false;
      const char* const digits = text.data() + i + 1;
      if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return false;
      i += 2;
    }
    out += static_cast<char>(byte);
  }
  return true;
}

}  // namespace base
