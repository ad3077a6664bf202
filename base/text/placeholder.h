// Recognizes text that a shell or a template should have replaced, for warnings. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "base/text/ascii.h"

namespace base {

// "${NAME}", "$(NAME)" or "{{ name }}" anywhere, or "$NAME" or "%NAME%" as the whole text. A random password rarely has one.
inline bool has_placeholder(std::string_view text) {
  const auto is_name = [](std::string_view name) {
    return !name.empty() &&
           std::all_of(name.begin(), name.end(), [](char byte) { return is_alphanumeric(byte) || byte == '_'; });
  };
  const auto encloses = [text](std::string_view open, std::string_view close) {
    return text.find(close, text.find(open)) != std::string_view::npos;
  };
  return encloses("${", "}") || encloses("$(", ")") || encloses("{{", "}}") ||
         (text.starts_with('$') && is_name(text.substr(1))) ||
         (text.starts_with('%') && text.ends_with('%') && is_name(text.substr(1, text.size() - 2)));
}

// Also "$NAME" within the text, as in "$HOME/data". Not for passwords.
inline bool mentions_variable(std::string_view text) {
  for (std::size_t at = 1; at < text.size(); ++at)
    if (text[at - 1] == '$' && to_lower(text[at]) != to_upper(text[at])) return true;
  return has_placeholder(text);
}

}  // namespace base
