// Letter case as protocols and SQL define it. <cctype> and strcasecmp() follow the host's locale: in Turkish, "I" is not the capital of "i".
// Bytes outside ASCII are no letters, and stay as they are. Pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace base {

constexpr char to_lower(char byte) { return byte >= 'A' && byte <= 'Z' ? static_cast<char>(byte - 'A' + 'a') : byte; }
constexpr char to_upper(char byte) { return byte >= 'a' && byte <= 'z' ? static_cast<char>(byte - 'a' + 'A') : byte; }
constexpr bool is_alphanumeric(char byte) { return (byte >= '0' && byte <= '9') || to_lower(byte) != to_upper(byte); }

inline std::string lower_case(std::string text) {
  for (char& byte : text) byte = to_lower(byte);
  return text;
}

inline std::string upper_case(std::string text) {
  for (char& byte : text) byte = to_upper(byte);
  return text;
}

inline bool equals_ignoring_case(std::string_view one, std::string_view other) {
  return std::equal(one.begin(), one.end(), other.begin(), other.end(),
                    [](char a, char b) { return to_lower(a) == to_lower(b); });
}

inline bool starts_with_ignoring_case(std::string_view text, std::string_view prefix) {
  return equals_ignoring_case(text.substr(0, prefix.size()), prefix);
}

}  // namespace base
