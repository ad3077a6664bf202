// What is UTF-8, and what is not (RFC 3629: no surrogates, no overlong forms). Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace base {

// How many bytes at the beginning of `text` are whole, valid characters.
std::size_t utf8_prefix(std::string_view text);
inline bool is_utf8(std::string_view text) { return utf8_prefix(text) == text.size(); }
// `point`: up to 0x10FFFF.
void append_utf8(std::string& out, std::uint32_t point);

}  // namespace base
