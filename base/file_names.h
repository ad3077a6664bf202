// Recognizes the parts of file names that we generate. Code that deletes by listing a folder or bucket checks the whole name with these:
// the place may also hold a user's files. Pure.
#pragma once

#include <initializer_list>
#include <string_view>

namespace base {

// At the top of a volume, which any folder may be. It belongs to the file system, and only root can read it.
inline constexpr std::string_view kLostAndFound = "lost+found";

inline bool is_digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// As std::to_string() writes an unsigned 64-bit number: no sign, no leading zero.
inline bool is_decimal(std::string_view text) {
  return is_digits(text) && text.size() <= 20 && (text.size() == 1 || text.front() != '0');
}

// As hex16() writes a number.
inline bool is_hex16(std::string_view text) {
  return text.size() == 16 && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

// `name` without the first of `suffixes` that it ends in; all of `name` when it ends in none.
inline std::string_view without_suffix(std::string_view name, std::initializer_list<std::string_view> suffixes) {
  for (const std::string_view suffix : suffixes)
    if (name.ends_with(suffix)) return name.substr(0, name.size() - suffix.size());
  return name;
}

// The name of the database file that a journal of SQLite belongs to; any other name as it is.
inline std::string_view without_journal_suffix(std::string_view name) {
  return without_suffix(name, {"-wal", "-shm", "-journal"});
}

}  // namespace base
