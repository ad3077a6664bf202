// Quotes the values in a command that a message advises, so that it can be run as printed. Pure.
#pragma once

#include <string>
#include <string_view>

namespace base {

// `text` between single quotes, with `escaped` in place of each one in it.
inline std::string in_single_quotes(std::string_view text, std::string_view escaped) {
  std::string out = "'";
  for (const char& c : text) out += c == '\'' ? escaped : std::string_view(&c, 1);
  return out + "'";
}

inline std::string sql_text(std::string_view text) { return in_single_quotes(text, "''"); }

// One word for a POSIX shell. It has quotes only if it needs them.
inline std::string shell_word(std::string_view text) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,/:=@%";
  const bool is_plain = !text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos;
  return is_plain ? std::string(text) : in_single_quotes(text, "'\\''");
}

// Names a running node in a `hiqlite` command.
inline std::string data_dir_option(std::string_view data_dir) { return " --data-dir " + shell_word(data_dir); }

}  // namespace base
