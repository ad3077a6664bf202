// Implements base/text/json.h and base/text/json_scan.h. The only file that instantiates the parser and the serializer of nlohmann/json.
#include "base/text/json.h"

#include <cstdint>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "base/text/json_scan.h"

namespace base {
namespace {

struct JsonLimits {
  std::size_t size;
  std::size_t depth;
  std::size_t value_count;
};

// Stands between the parser and a handler, and stops at the first part that is over a limit.
class BoundedParser {
 public:
  BoundedParser(const JsonLimits& limits, JsonHandler& handler) : limits_(limits), handler_(handler) {}

  bool parse(std::string_view text) {
    if (text.size() > limits_.size)
      return refuse("has " + std::to_string(text.size()) + " bytes; the limit is " + std::to_string(limits_.size));
    return Json::sax_parse(text.data(), text.data() + text.size(), this);
  }
  [[nodiscard]] bool over_limit() const { return !refusal_.empty(); }
  [[nodiscard]] Error error(std::string_view what) const {
    if (over_limit()) return make_error(Code::kArgument, std::string(what) + ": the JSON " + refusal_);
    const std::string place = position_ > 0 ? ", at byte " + std::to_string(position_) : "";
    return make_error(Code::kArgument, "invalid JSON " + std::string(what) + place);
  }

  // The interface of nlohmann::json_sax.
  bool null() { return count() && handler_.null(); }
  bool boolean(bool value) { return count() && handler_.boolean(value); }
  bool number_integer(std::int64_t value) { return count() && handler_.number_integer(value); }
  bool number_unsigned(std::uint64_t value) { return count() && handler_.number_unsigned(value); }
  bool number_float(double value, const std::string&) { return count() && handler_.number_float(value); }
  bool string(std::string& value) { return count() && handler_.string(value); }
  static bool binary(Json::binary_t&) { return false; }  // JSON text has none
  bool start_object(std::size_t) { return enter() && handler_.start_object(); }
  bool key(std::string& name) { return handler_.key(name); }
  bool start_array(std::size_t) { return enter() && handler_.start_array(); }
  bool end_object() {
    --depth_;
    return handler_.end_object();
  }
  bool end_array() {
    --depth_;
    return handler_.end_array();
  }
  bool parse_error(std::size_t position, const std::string&, const Json::exception&) {
    position_ = position;
    return false;
  }

 private:
  bool count() {
    return ++value_count_ <= limits_.value_count ||
           refuse("has more values than the limit of " + std::to_string(limits_.value_count));
  }
  bool enter() {
    if (++depth_ <= limits_.depth) return count();
    return refuse("is nested deeper than the limit of " + std::to_string(limits_.depth) + " levels");
  }
  bool refuse(std::string why) {
    refusal_ = std::move(why);
    return false;
  }

  const JsonLimits limits_;
  JsonHandler& handler_;
  std::size_t depth_ = 0;
  std::size_t value_count_ = 0;
  std::size_t position_ = 0;  // of a syntax error, from 1
  std::string refusal_;
};

// The library's own builder searches all members for each new one, and copies their trees whenever an object grows. This one collects
// the members first, so that a wide object takes n log n steps.
class TreeBuilder final : public JsonHandler {
 public:
  Json take() { return std::move(root_); }

  bool null() override { return add(nullptr); }
  bool boolean(bool value) override { return add(value); }
  bool number_integer(std::int64_t value) override { return add(value); }
  bool number_unsigned(std::uint64_t value) override { return add(value); }
  bool number_float(double value) override { return add(value); }
  bool string(std::string& value) override { return add(std::move(value)); }
  bool start_object() override { return start_array(); }
  bool start_array() override {
    open_.emplace_back();
    return true;
  }
  bool key(std::string& name) override {
    open_.back().names.push_back(std::move(name));
    return true;
  }
  bool end_array() override { return add(close().values); }
  bool end_object() override {
    Open parts = close();
    Json object = Json::object();
    auto& members = object.get_ref<Json::object_t&>();
    members.reserve(parts.names.size());
    std::map<std::string_view, Json*> seen;  // points into `members`, which does not grow beyond what is reserved
    for (std::size_t i = 0; i < parts.names.size(); ++i) {
      if (const auto found = seen.find(parts.names[i]); found != seen.end()) {
        *found->second = std::move(parts.values[i]);
        continue;
      }
      auto& member = members.emplace_back(std::move(parts.names[i]), std::move(parts.values[i]));
      seen.emplace(member.first, &member.second);
    }
    return add(std::move(object));
  }

 private:
  // An array or an object whose end has not come yet.
  struct Open {
    std::vector<std::string> names;
    Json::array_t values;
  };

  Open close() {
    Open last = std::move(open_.back());
    open_.pop_back();
    return last;
  }
  bool add(Json value) {
    if (open_.empty())
      root_ = std::move(value);
    else
      open_.back().values.push_back(std::move(value));
    return true;
  }

  std::vector<Open> open_;
  Json root_;
};

}  // namespace

Status scan_json(std::string_view text, std::string_view what, JsonHandler& handler) {
  BoundedParser parser({kJsonScanSizeMax, kJsonScanDepthMax, std::numeric_limits<std::size_t>::max()}, handler);
  if (!parser.parse(text)) return parser.error(what);
  return {};
}

Result<Json> read_json(std::string_view text, std::string_view what) {
  TreeBuilder builder;
  BoundedParser parser({kJsonSizeMax, kJsonDepthMax, kJsonValueCountMax}, builder);
  if (parser.parse(text)) return builder.take();
  if (parser.over_limit()) return parser.error(what);
  return Json(Json::value_t::discarded);
}

Json read_json_or_discard(std::string_view text) {
  auto json = read_json(text, "");
  if (!json) return Json::value_t::discarded;
  return std::move(*json);
}

std::string dump_json(const Json& json) { return dump_json_indented(json, -1); }

std::string dump_json_indented(const Json& json, int spaces) {
  return json.dump(spaces, ' ', false, Json::error_handler_t::replace);
}

std::string json_string(std::string_view text) { return dump_json(Json(std::string(text))); }

std::string json_number(double number) { return dump_json(Json(number)); }

}  // namespace base
