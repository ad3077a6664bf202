// See json_place.h.
#include "base/text/json_place.h"

#include <algorithm>
#include <utility>

#include "base/error_facts.h"
#include "base/text/json_scan.h"
#include "base/text/line_counter.h"

namespace base {
namespace {

// Finds the value at a path. Of a name that is there twice, the last value counts.
class PathFinder final : public JsonHandler {
 public:
  explicit PathFinder(std::vector<std::string> wanted) : wanted_(std::move(wanted)) {}
  const char* found = nullptr;  // in the text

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

  bool begin_value() override {
    if (!indexes_.empty() && indexes_.back() != kObject) path_.back() = std::to_string(indexes_.back()++);
    if (path_ == wanted_) found = written.data();
    return true;
  }
  bool enter(int index) {
    path_.emplace_back();
    indexes_.push_back(index);
    return true;
  }

  const std::vector<std::string> wanted_;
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
  PathFinder any({});
  const Status parsed = scan_json(text, "", any);
  const std::size_t at = parsed ? text.size() : facts_of(parsed.error()).byte - 1;
  const std::string_view before = text.substr(0, at);
  const std::string_view line = before.substr(before.find_last_of("\r\n") + 1);
  const auto characters = std::count_if(line.begin(), line.end(), [](unsigned char byte) { return byte >> 6 != 2; });
  return std::to_string(LineCounter().line_behind(before)) + ":" + std::to_string(characters + 1) +
         ": it is not valid JSON: " + likely_cause(text, at);
}

std::size_t json_line_of(std::string_view text, const std::vector<std::string>& path) {
  PathFinder finder(path);
  if (!scan_json(text, "", finder) || finder.found == nullptr) return 0;
  return LineCounter().line_behind({text.data(), finder.found});
}

}  // namespace base
