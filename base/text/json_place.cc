// See json_place.h.
#include "base/text/json_place.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/text/json_scan.h"
#include "base/text/line_counter.h"

namespace base {
namespace {

// Counts the values at a path, and stops the parser at number `stop_at`. 0: at none.
class PathFinder final : public JsonHandler {
 public:
  PathFinder(std::vector<std::string> wanted, std::size_t stop_at) : wanted_(std::move(wanted)), stop_at_(stop_at) {}
  [[nodiscard]] std::size_t count() const { return count_; }

  bool null() override { return begin_value(); }
  bool boolean(bool) override { return begin_value(); }
  bool number_integer(std::int64_t) override { return begin_value(); }
  bool number_unsigned(std::uint64_t) override { return begin_value(); }
  bool number_float(double) override { return begin_value(); }
  bool string(std::string&) override { return begin_value(); }
  bool start_object() override { return begin_value() && enter(kObject); }
  bool start_array() override { return begin_value() && enter(0); }
  bool key(std::string& name) override {
    path_.back() = std::move(name);
    return true;
  }
  bool end_object() override { return end_array(); }
  bool end_array() override {
    path_.pop_back();
    indexes_.pop_back();
    return true;
  }

 private:
  static constexpr int kObject = -1;

  bool begin_value() {
    if (!indexes_.empty() && indexes_.back() != kObject) path_.back() = std::to_string(indexes_.back()++);
    return path_ != wanted_ || ++count_ != stop_at_;
  }
  bool enter(int index) {
    path_.emplace_back();
    indexes_.push_back(index);
    return true;
  }

  const std::vector<std::string> wanted_;
  const std::size_t stop_at_;
  std::size_t count_ = 0;
  std::vector<std::string> path_;
  std::vector<int> indexes_;  // for each level of path_: the index of the next value, or kObject
};

// `at`: the offset of the last byte that the parser read.
const char* likely_cause(std::string_view text, std::size_t at) {
  const std::size_t previous = text.substr(0, at).find_last_not_of(" \t\r\n");
  if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF")) return "it is UTF-16; save it as UTF-8";
  if (at >= text.size()) return previous == std::string_view::npos ? "it is empty" : "it ends too early";
  if (text[at] == '/' || text[at] == '#') return "JSON has no comments";
  if ((text[at] == ']' || text[at] == '}') && previous != std::string_view::npos && text[previous] == ',')
    return "remove the comma before this bracket";
  return "check the commas, double quotes and brackets up to here, and that the file is UTF-8";
}

}  // namespace

std::string json_syntax_error(std::string_view text) {
  PathFinder all({}, 0);
  const std::size_t at = json_bytes_scanned(text, all) - 1;
  const std::string_view before = text.substr(0, at);
  const std::string_view line = before.substr(before.find_last_of("\r\n") + 1);
  const auto characters = std::count_if(line.begin(), line.end(), [](unsigned char byte) { return byte >> 6 != 2; });
  return std::to_string(LineCounter().line_behind(before)) + ":" + std::to_string(characters + 1) +
         ": it is not valid JSON: " + likely_cause(text, at);
}

std::size_t json_line_of(std::string_view text, const std::vector<std::string>& path) {
  PathFinder all(path, 0);
  json_bytes_scanned(text, all);
  if (all.count() == 0) return 0;
  PathFinder last(path, all.count());  // of a name that is there twice, the last value counts
  return LineCounter().line_behind(text.substr(0, json_bytes_scanned(text, last)));
}

}  // namespace base
