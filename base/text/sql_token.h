// The tokens of an SQL text: the only tokenizer beside SQLite's. Any text is taken. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace base {

struct Token {
  enum class Kind : std::uint8_t { kSpace, kValue, kOther };  // a comment is space
  Kind kind;
  std::string_view text;
};

inline bool is_digit(char letter) { return letter >= '0' && letter <= '9'; }
inline bool is_of_word(char letter) {
  const int small = static_cast<unsigned char>(letter) | 0x20;
  return is_digit(letter) || (small >= 'a' && small <= 'z') || small >= 0x80 || letter == '_' || letter == '$';
}

// `sql` is not empty.
inline Token first_token(std::string_view sql) {
  const auto through = [sql](std::string_view end, std::size_t from) {
    return sql.substr(0, std::min(sql.find(end, from), sql.size()) + end.size());
  };
  const char first = sql.front();
  if (first == ' ' ||
      (first >= '\t' && first <= '\r' && first != '\v'))  // as in SQLite, \v can only continue white space
    return {Token::Kind::kSpace, sql.substr(0, sql.find_first_not_of(" \t\n\v\f\r"))};
  if (sql.starts_with("\xef\xbb\xbf")) return {Token::Kind::kSpace, sql.substr(0, 3)};  // a byte order mark
  if (sql.starts_with("--")) return {Token::Kind::kSpace, sql.substr(0, sql.find('\n'))};
  if (sql.starts_with("/*") && sql.size() > 2) return {Token::Kind::kSpace, through("*/", 2)};
  if (first == '\'') return {Token::Kind::kValue, through("'", 1)};
  if (first == '"' || first == '`') return {Token::Kind::kOther, through(sql.substr(0, 1), 1)};
  if (first == '[') return {Token::Kind::kOther, through("]", 1)};
  if (!is_of_word(first)) return {Token::Kind::kOther, sql.substr(0, 1)};
  return {is_digit(first) ? Token::Kind::kValue : Token::Kind::kOther,
          std::string_view(sql.begin(), std::find_if_not(sql.begin(), sql.end(), is_of_word))};
}

inline std::string_view without_leading_space(std::string_view sql) {
  for (Token token{}; !sql.empty() && (token = first_token(sql)).kind == Token::Kind::kSpace;)
    sql.remove_prefix(token.text.size());
  return sql;
}

}  // namespace base
