// JsonWriter: writes JSON text while the values come, without a tree. It sets the commas and escapes the texts. The caller keeps the brackets
// in order. One thread at a time.
#pragma once

#include <array>
#include <charconv>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/text/tree_writer.h"
#include "base/value.h"

namespace base {

// The beginning of `text`, at most `size_max` bytes (4 or more), that ends between two characters of UTF-8.
std::string_view whole_characters(std::string_view text, std::size_t size_max);

// Room for the longest, such as -2.2250738585072014e-308.
using RealDigits = std::array<char, 32>;
// The shortest text that reads back as `value`, always with a point or an exponent. It may point into `digits`.
// JSON has no word for infinity: that is 1e999 or -1e999, which overflows to it in most parsers. NaN is null.
std::string_view json_real(double value, RealDigits& digits);

class JsonWriter : public TreeWriter {
 public:
  enum class Padding : std::uint8_t { kWith, kWithout };

  JsonWriter& begin_object() final { return begin("{"); }
  JsonWriter& end_object() final { return finish("}"); }
  JsonWriter& begin_array() final { return begin("["); }
  JsonWriter& end_array() final { return finish("]"); }
  // For one JSON text on each line.
  JsonWriter& end_line();
  JsonWriter& key(std::string_view name) final;
  // Constant JSON up to the place of a value, such as {"type":"text","value": in one piece. For what each cell of a result has.
  JsonWriter& begin(std::string_view part);

  // Bytes that are not UTF-8 become U+FFFD, and changed_count() grows. Long values are written in pieces.
  JsonWriter& text(std::string_view text) final;
  JsonWriter& text_or_null(const char* value) { return value != nullptr ? text(value) : null(); }
  JsonWriter& base64(std::string_view bytes, Padding padding = Padding::kWith);
  template <std::integral Number>
  JsonWriter& number(Number value) {
    char digits[24];
    return raw({digits, std::to_chars(digits, digits + sizeof digits, value).ptr});
  }
  JsonWriter& integer(std::int64_t value) final { return number(value); }
  // As json_real(), but 1.0 is "1", as rqlite writes it.
  JsonWriter& real(double value) final;
  JsonWriter& boolean(bool value) final { return raw(value ? "true" : "false"); }
  JsonWriter& null() final { return raw("null"); }
  // As docs/reference/sql.md has SQL values: 1.0 stays "1.0", a blob is {"$blob":"base64"}, and a text is as exact_text() has it.
  JsonWriter& value(const Value& value) final;
  JsonWriter& blob(std::string_view bytes) final { return begin_object().key("$blob").base64(bytes).end_object(); }
  // A string, or {"$text":"base64"} if it is not UTF-8.
  JsonWriter& exact_text(std::string_view text);
  JsonWriter& raw(std::string_view json) final;

  // False: nobody reads on, and long values are cut off.
  [[nodiscard]] virtual bool wanted() const { return true; }

 protected:
  virtual void add(std::string_view part) = 0;
  void set_after_value(bool is) { after_value_ = is; }

 private:
  JsonWriter& finish(std::string_view part);

  bool after_value_ = false;  // what comes next needs a comma
};

// Writes into a string.
class JsonText final : public JsonWriter {
 public:
  [[nodiscard]] std::size_t size() const { return text_.size(); }
  // Takes back what was written since it had that size.
  void rewind(std::size_t size);
  std::string take() { return std::move(text_); }

 private:
  void add(std::string_view part) override { text_ += part; }

  std::string text_;
};

}  // namespace base
