// ProgressLine: shows on standard error how far long work is. A terminal gets one line with a bar; a file gets a line for each step, and
// one for each tenth of a long one. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"

namespace cli {

class ProgressLine {
 public:
  ProgressLine();
  ~ProgressLine() { clear(); }
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  // `done` of `total` bytes; a `total` of 0: it is not known.
  void show(const std::string& what, std::uint64_t done, std::uint64_t total);
  // Before anything else is printed.
  void clear();
  [[nodiscard]] bool is_terminal() const { return is_terminal_; }

 private:
  const bool is_terminal_;
  std::string what_;
  base::Micros shown_at_ = 0;
  std::uint64_t tenth_ = 0;
};

}  // namespace cli
