// LineCounter: the line number in a text that arrives in parts. LF, CR LF and CR each end one line. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace base {

class LineCounter {
 public:
  // Whether `letter` ends a line. In CR LF, the CR does.
  bool add(char letter) {
    const bool follows_cr = std::exchange(after_cr_, letter == '\r');
    const bool ends_line = letter == '\r' || (letter == '\n' && !follows_cr);
    if (ends_line) ++line_;
    return ends_line;
  }

  void add(std::string_view text) {
    if (text.empty()) return;
    for (std::size_t at = text.find('\r'); at != std::string_view::npos; at = text.find('\r', at + 1)) ++line_;
    for (std::size_t at = text.find('\n'); at != std::string_view::npos; at = text.find('\n', at + 1))
      if (at == 0 ? !after_cr_ : text[at - 1] != '\r') ++line_;
    after_cr_ = text.back() == '\r';
  }

  // The first line is 1.
  [[nodiscard]] std::uint64_t line() const { return line_; }

  // What line() would be after add(text).
  [[nodiscard]] std::uint64_t line_behind(std::string_view text) const {
    LineCounter copy = *this;
    copy.add(text);
    return copy.line();
  }

 private:
  std::uint64_t line_ = 1;
  bool after_cr_ = false;
};

}  // namespace base
