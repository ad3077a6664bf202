// JsonLexer: the tokens of a JSON text (RFC 8259), whatever locale the host has set. Caller: base/text/json.cc. One thread.
// It skips a byte order mark at the beginning. A zero byte between tokens ends the text.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/text/utf8.h"

namespace base {

class JsonLexer {
 public:
  // Any other token is named by its first character: one of []{}:," or t, f, n.
  static constexpr char kNumber = '0';
  static constexpr char kEnd = '\0';
  static constexpr char kInvalid = '?';

  explicit JsonLexer(std::string_view text) : text_(text) {}

  char next() {
    if (at_ == 0 && peek() == '\xEF' && !take_all("\xEF\xBB\xBF")) return kInvalid;
    while (peek() == ' ' || peek() == '\n' || peek() == '\r' || peek() == '\t') ++at_;
    begin_ = at_;
    const char first = peek();
    if (first == '-' || is_digit(first)) return take_number() ? kNumber : kInvalid;
    if (first == 't' || first == 'f') return take_all(first == 't' ? "true" : "false") ? first : kInvalid;
    if (first == 'n') return take_all("null") ? first : kInvalid;
    return take() != '"' || take_string() ? first : kInvalid;
  }
  // The last token, as a view of the text.
  [[nodiscard]] std::string_view written() const { return text_.substr(begin_, at_ - begin_); }
  // The last string, without its quotes and escapes.
  std::string& string() { return string_; }
  // After kInvalid, the last of these bytes is the wrong one. The end of the text counts as one.
  [[nodiscard]] std::size_t bytes_read() const { return at_; }

 private:
  static bool is_digit(char letter) { return letter >= '0' && letter <= '9'; }
  [[nodiscard]] char peek() const { return at_ < text_.size() ? text_[at_] : kEnd; }
  char take() { return ++at_ <= text_.size() ? text_[at_ - 1] : kEnd; }
  bool skip(char letter) { return peek() == letter && take() == letter; }
  bool take_all(std::string_view word) {
    return std::all_of(word.begin(), word.end(), [this](char letter) { return take() == letter; });
  }

  bool take_digits() {
    if (!is_digit(take())) return false;
    while (is_digit(peek())) ++at_;
    return true;
  }
  bool take_number() {
    skip('-');
    if (!skip('0') && !take_digits()) return false;
    if (skip('.') && !take_digits()) return false;
    if (!skip('e') && !skip('E')) return true;
    if (!skip('+')) skip('-');
    return take_digits();
  }

  bool take_string() {
    const auto is_special = [](unsigned char byte) { return byte < ' ' || byte == '"' || byte == '\\'; };
    for (string_.clear();;) {
      const std::string_view rest = text_.substr(at_);
      const std::string_view plain(rest.begin(), std::find_if(rest.begin(), rest.end(), is_special));
      const std::size_t valid = utf8_prefix(plain);
      at_ += valid;
      if (valid < plain.size()) return refuse_character();
      string_ += plain;
      if (peek() != '\\') return take() == '"';
      while (skip('\\'))
        if (!take_escape()) return false;
    }
  }
  // Stops behind the first byte with which no character of UTF-8 can go on.
  bool refuse_character() {
    std::string bytes(1, take());
    while (utf8_prefix(bytes + "\x80\x80\x80") > 0 || utf8_prefix(bytes + "\xA0\x80\x80") > 0) bytes += take();
    return false;
  }
  bool take_escape() {
    const char letter = take();
    if (const std::size_t known = std::string_view("\"\\/bfnrt").find(letter); known != std::string_view::npos) {
      string_ += "\"\\/\b\f\n\r\t"[known];
      return true;
    }
    std::uint32_t point = 0;
    if (letter != 'u' || !take_hex(point) || (point & 0xFC00U) == 0xDC00) return false;
    if (std::uint32_t low = 0; (point & 0xFC00U) == 0xD800) {  // a surrogate pair
      if (!take_all("\\u") || !take_hex(low) || (low & 0xFC00U) != 0xDC00) return false;
      point = 0x10000 + ((point & 0x3FFU) << 10U | (low & 0x3FFU));
    }
    append_utf8(string_, point);
    return true;
  }
  bool take_hex(std::uint32_t& unit) {
    const std::string_view digits = text_.substr(at_, 4);
    const auto count = std::from_chars(digits.data(), digits.data() + digits.size(), unit, 16).ptr - digits.data();
    at_ += count == 4 ? 4 : static_cast<std::size_t>(count) + 1;
    return count == 4;
  }

  const std::string_view text_;
  std::size_t begin_ = 0;  // of the last token
  std::size_t at_ = 0;
  std::string string_;
};

}  // namespace base
