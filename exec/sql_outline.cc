// See sql_outline.h.
#include "exec/sql_outline.h"

#include <algorithm>
#include <cstdint>

namespace exec {
namespace {

constexpr std::size_t kOutlineMax = 100;                     // bytes
constexpr std::size_t kOutlinedMax = std::size_t{64} << 10;  // bytes of SQL that are read for it: a loop may ask

struct Token {
  enum class Kind : std::uint8_t { kSpace, kValue, kOther };  // a comment is space
  Kind kind;
  std::string_view text;
};

bool is_digit(char letter) { return letter >= '0' && letter <= '9'; }
bool is_space(char letter) { return static_cast<unsigned char>(letter) <= ' '; }
bool is_of_word(char letter) {
  const int small = static_cast<unsigned char>(letter) | 0x20;
  return is_digit(letter) || (small >= 'a' && small <= 'z') || small >= 0x80 || letter == '_' || letter == '$';
}

// `sql` is not empty.
Token first_token(std::string_view sql) {
  const auto through = [sql](std::string_view end, std::size_t from) {
    return sql.substr(0, std::min(sql.find(end, from), sql.size()) + end.size());
  };
  const char first = sql.front();
  if (is_space(first)) return {Token::Kind::kSpace, sql.substr(0, 1)};
  if (sql.starts_with("\xef\xbb\xbf")) return {Token::Kind::kSpace, sql.substr(0, 3)};  // a byte order mark
  if (sql.starts_with("--")) return {Token::Kind::kSpace, through("\n", 2)};
  if (sql.starts_with("/*")) return {Token::Kind::kSpace, through("*/", 2)};
  if (first == '\'') return {Token::Kind::kValue, through("'", 1)};
  if (first == '"' || first == '`') return {Token::Kind::kOther, through(sql.substr(0, 1), 1)};
  if (first == '[') return {Token::Kind::kOther, through("]", 1)};
  if (!is_of_word(first)) return {Token::Kind::kOther, sql.substr(0, 1)};
  return {is_digit(first) ? Token::Kind::kValue : Token::Kind::kOther,
          std::string_view(sql.begin(), std::find_if_not(sql.begin(), sql.end(), is_of_word))};
}

// Takes the next token that is no space off `sql`. "": there is none.
std::string_view take_token(std::string_view& sql) {
  while (!sql.empty()) {
    const Token token = first_token(sql);
    sql.remove_prefix(token.text.size());
    if (token.kind != Token::Kind::kSpace) return token.text;
  }
  return {};
}

bool is_word(std::string_view token, std::string_view capitals) {
  return std::equal(token.begin(), token.end(), capitals.begin(), capitals.end(),
                    [](char letter, char capital) { return (letter & ~0x20) == capital; });
}

}  // namespace

std::string outline_of(std::string_view sql) {
  std::string out;
  sql = sql.substr(0, kOutlinedMax);
  for (auto before = Token::Kind::kSpace; !sql.empty() && out.size() < kOutlineMax;) {
    const Token token = first_token(sql);
    sql.remove_prefix(token.text.size());
    if (token.kind == Token::Kind::kOther)
      out += token.text.substr(0, kOutlineMax - out.size());
    else if (token.kind != before)
      out += token.kind == Token::Kind::kValue ? '?' : ' ';
    before = token.kind;
  }
  std::replace_if(out.begin(), out.end(), is_space, ' ');  // a name may have a line break
  return out;
}

std::size_t count_statements(std::string_view sql) {
  if (sql.find(';') == std::string_view::npos) return 1;
  std::size_t count = 0;
  for (std::string_view before = ";", token; !(token = take_token(sql)).empty(); before = token)
    if (before == ";" && token != ";") ++count;
  return std::max<std::size_t>(count, 1);
}

bool begins_with_word(std::string_view sql, std::string_view word) {
  std::string_view token = take_token(sql);
  while (token == ";") token = take_token(sql);
  return is_word(token, word);
}

std::string first_words(std::string_view sql, std::size_t count) {
  constexpr std::size_t kWordMax = 32;  // longer than every keyword and pragma
  std::string_view token = take_token(sql);
  while (token == ";") token = take_token(sql);
  std::string words;
  while (count > 0 && !token.empty() && token != ";") {
    if (!words.empty()) words += ' ';
    words += token.substr(0, kWordMax);
    if (--count > 0) token = take_token(sql);
  }
  for (char& letter : words)
    if (letter >= 'a' && letter <= 'z') letter = static_cast<char>(letter - 'a' + 'A');
  return words;
}

bool has_transaction_control(std::string_view sql) {
  for (std::string_view before = ";", token; !(token = take_token(sql)).empty(); before = token) {
    if (before != ";") continue;
    for (const std::string_view word : {"BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE"})
      if (is_word(token, word)) return true;
  }
  return false;
}

std::vector<std::string> calls_in_checks(std::string_view sql) {
  std::string text(sql);
  for (char& letter : text) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    if (is_space(letter) || static_cast<unsigned char>(letter) >= 0x80) letter = ' ';
  }
  constexpr char kOfName[] = "abcdefghijklmnopqrstuvwxyz0123456789_";
  std::vector<std::string> names;
  for (std::size_t begin = text.find("check"); begin != std::string::npos;) {
    const std::size_t end = text.find_first_not_of(kOfName, begin);
    const std::size_t next = text.find_first_not_of(" \"`]", end);
    if (next == std::string::npos) break;
    if (text[next] == '(' || text[next] == '/' || text[next] == '-') names.push_back(text.substr(begin, end - begin));
    begin = text.find_first_of(kOfName, next);
  }
  return names;
}

}  // namespace exec
