// Implements base/text/json.h and base/text/json_scan.h. The only file that instantiates the serializer of nlohmann/json.
// The library's parser refuses 1e999 and reads numbers in the host's locale, so the parser is here. Its serializer writes infinity as null,
// so such a tree is written here. tests/fuzz/base_json.cc compares both with the library.
#include "base/text/json.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "base/error_facts.h"
#include "base/text/c_locale.h"
#include "base/text/integer.h"
#include "base/text/json_lexer.h"
#include "base/text/json_scan.h"
#include "base/text/json_writer.h"

namespace base {
namespace {

struct JsonLimits {
  std::size_t size;
  std::size_t depth;
  std::size_t value_count;
};

// Tells a handler the parts of a text, and stops at the first part that is over a limit.
class BoundedParser {
 public:
  BoundedParser(std::string_view text, const JsonLimits& limits, JsonHandler& handler)
      : size_(text.size()), limits_(limits), handler_(handler), lexer_(text) {}

  bool parse() {
    if (size_ > limits_.size)
      return refuse("has " + std::to_string(size_) + " bytes; the limit is " + std::to_string(limits_.size));
    for (next();;) {
      const std::size_t depth = closers_.size();
      if (!begin_value()) return false;
      const bool has_opened = closers_.size() > depth;
      next();
      if (!has_opened || token_ == closers_.back()) {
        if (!close_all()) return false;
        if (closers_.empty()) return expect(JsonLexer::kEnd);
        if (!expect(',')) return false;
        next();
      }
      if (closers_.back() == '}' && !key()) return false;
    }
  }
  [[nodiscard]] bool over_limit() const { return !refusal_.empty(); }
  [[nodiscard]] Error error(std::string_view what) const {
    if (over_limit()) return make_error(Code::kArgument, std::string(what) + ": the JSON " + refusal_);
    const std::string place = position_ > 0 ? ", at byte " + std::to_string(position_) : "";
    return with_facts(make_error(Code::kArgument, "invalid JSON " + std::string(what) + place), {.byte = position_});
  }

 private:
  void next() {
    token_ = lexer_.next();
    handler_.written = lexer_.written();
  }
  // A scalar, or the opening bracket of an array or object.
  bool begin_value() {
    if (token_ == '"') return count() && handler_.string(lexer_.string());
    if (token_ == JsonLexer::kNumber) return count() && number(lexer_.written());
    if (token_ == 'n') return count() && handler_.null();
    if (token_ == 't' || token_ == 'f') return count() && handler_.boolean(token_ == 't');
    if (token_ == '[') return enter(']') && handler_.start_array();
    return expect('{') && enter('}') && handler_.start_object();
  }
  // An integer beyond 64 bits becomes a double.
  bool number(std::string_view text) {
    if (const auto value = parse_integer<std::uint64_t>(text)) return handler_.number_unsigned(*value);
    if (const auto value = parse_integer<std::int64_t>(text)) return handler_.number_integer(*value);
    return handler_.number_float(parse_double(lexer_.string().assign(text).c_str(), nullptr));
  }
  bool close_all() {
    for (; !closers_.empty() && token_ == closers_.back(); next()) {
      closers_.pop_back();
      if (!(token_ == '}' ? handler_.end_object() : handler_.end_array())) return false;
    }
    return true;
  }
  // The name of a member, and its colon.
  bool key() {
    if (!expect('"') || !handler_.key(lexer_.string())) return false;
    next();
    if (!expect(':')) return false;
    next();
    return true;
  }
  bool expect(char wanted) {
    if (token_ != wanted) position_ = lexer_.bytes_read();
    return token_ == wanted;
  }
  bool count() {
    return ++value_count_ <= limits_.value_count ||
           refuse("has more values than the limit of " + std::to_string(limits_.value_count));
  }
  bool enter(char closer) {
    closers_.push_back(closer);
    if (closers_.size() <= limits_.depth) return count();
    return refuse("is nested deeper than the limit of " + std::to_string(limits_.depth) + " levels");
  }
  bool refuse(std::string why) {
    refusal_ = std::move(why);
    return false;
  }

  const std::size_t size_;
  const JsonLimits limits_;
  JsonHandler& handler_;
  JsonLexer lexer_;
  char token_ = JsonLexer::kEnd;
  std::string closers_;  // of the arrays and objects that are open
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

bool has_infinity(const Json& json) {
  if (json.is_structured()) return std::any_of(json.begin(), json.end(), has_infinity);
  return json.is_number_float() && std::isinf(json.get<double>());
}

// As the library writes a tree, but for infinity; and slower. `spaces`: of indentation for each level; below 0: all on one line.
void append_tree(std::string& out, const Json& json, int spaces, int depth) {
  const auto new_line = [&](int level) {
    if (spaces >= 0)
      out.append(1, '\n').append(static_cast<std::size_t>(spaces) * static_cast<std::size_t>(level), ' ');
  };
  if (json.is_number_float()) {
    RealDigits digits;
    out += json_real(json.get<double>(), digits);
    return;
  }
  if (!json.is_structured() || json.empty()) {
    out += dump_json(json);
    return;
  }
  out += json.is_object() ? '{' : '[';
  for (auto each = json.begin(); each != json.end(); ++each) {
    if (each != json.begin()) out += ',';
    new_line(depth + 1);
    if (json.is_object()) out += json_string(each.key()) + (spaces >= 0 ? ": " : ":");
    append_tree(out, *each, spaces, depth + 1);
  }
  new_line(depth);
  out += json.is_object() ? '}' : ']';
}

}  // namespace

Status scan_json(std::string_view text, std::string_view what, JsonHandler& handler) {
  BoundedParser parser(text, {kJsonScanSizeMax, kJsonScanDepthMax, std::numeric_limits<std::size_t>::max()}, handler);
  if (!parser.parse()) return parser.error(what);
  return {};
}

Result<Json> read_json(std::string_view text, std::string_view what) {
  TreeBuilder builder;
  BoundedParser parser(text, {kJsonSizeMax, kJsonDepthMax, kJsonValueCountMax}, builder);
  if (parser.parse()) return builder.take();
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
  if (!has_infinity(json)) return json.dump(spaces, ' ', false, Json::error_handler_t::replace);
  std::string out;
  append_tree(out, json, spaces, 0);
  return out;
}

std::string json_string(std::string_view text) { return dump_json(Json(std::string(text))); }

}  // namespace base
