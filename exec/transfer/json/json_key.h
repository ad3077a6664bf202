// JsonKey: JSON text of any size in, the text below one key out. Line ends of the other text stay, so lines keep their
// numbers. The other text is only checked for its brackets and strings. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/text/line_counter.h"

namespace exec::transfer {

class JsonKey {
 public:
  // `path`: keys, and places in lists from 0 on, with dots between them: "results.0.rows".
  explicit JsonKey(std::string path) : path_(std::move(path)) {}

  // Returns what belongs to the key. The text may have several documents, and each must have a list or an object at the
  // path. kArgument names the line, and the keys that there are. Add nothing after an error.
  base::Result<std::string> add(std::string_view text);
  [[nodiscard]] base::Status end() const;

 private:
  // An open list or object on the way to the key.
  struct Level {
    std::size_t matched = 0;  // bytes of the path
    bool is_list = false;
    std::uint64_t place = 0;  // in a list
  };
  base::Status add_syntax(char letter);
  base::Status open(char bracket);
  base::Status close();

  const std::string path_;
  base::LineCounter lines_;
  std::vector<Level> levels_;
  std::uint64_t depth_ = 0;  // below the last level
  std::string string_;       // the last one in that level, as it is written
  std::string others_;       // paths of the document that were passed by
  bool in_string_ = false;
  bool is_escaped_ = false;
  bool in_value_ = false;
  bool is_found_ = false;  // in this document
  bool follows_cr_ = false;
};

}  // namespace exec::transfer
