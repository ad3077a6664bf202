// JsonObjects: JSON text of any size in, its objects with their line numbers out. The text has objects, or lists of objects, one after the other.
// It only follows brackets and strings; whoever takes an object parses it. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/text/line_counter.h"

namespace exec::transfer {

struct JsonObject {
  std::string text;                 // a member that is a list or an object has [] instead
  std::vector<std::string> nested;  // these members as they were written, without white space
  std::uint64_t line = 0;           // where it begins
};

class JsonObjects {
 public:
  using Take = std::function<base::Status(const JsonObject&)>;
  explicit JsonObjects(Take take) : take_(std::move(take)) {}

  // The error of `take`; kArgument or kTooLarge with the line. Add nothing after an error.
  base::Status add(std::string_view text);
  [[nodiscard]] base::Status end() const;
  // Of the object that is not whole yet, in bytes.
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  enum class Place : std::uint8_t { kBeginning, kInLines, kListBegun, kAfterObject, kAfterComma, kAfterList };
  base::Status between_objects(char letter);
  // Returns how many bytes of `text` it has taken.
  std::size_t in_string(std::string_view text);
  base::Status in_object(char letter);
  std::string& out() { return depth_ > 1 ? object_.nested.back() : object_.text; }

  const Take take_;
  JsonObject object_;
  Place place_ = Place::kBeginning;
  base::LineCounter lines_;
  std::size_t size_ = 0;
  std::size_t depth_ = 0;
  bool in_string_ = false;
  bool is_escaped_ = false;
  bool after_space_ = false;
};

}  // namespace exec::transfer
