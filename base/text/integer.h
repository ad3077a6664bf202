// Integers in text, whatever locale the host has set. Pure.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace base {

// Nothing unless all of `text` is one number that fits the type. It takes no spaces, no plus sign and no "0x".
template <class Integer>
std::optional<Integer> parse_integer(std::string_view text, int radix = 10) {
  Integer number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, radix);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

}  // namespace base
