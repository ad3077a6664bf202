// JsonWriter: writes JSON text while the values come, without a tree. It sets the commas and escapes the texts. The caller keeps the brackets
// in order. One thread at a time.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/value.h"

namespace base {

// The beginning of `text`, at most `size_max` bytes (4 or more), that ends between two characters of UTF-8.
std::string_view whole_characters(std::string_view text, std::size_t size_max);

class JsonWriter {
 public:
  enum class Padding : std::uint8_t { kWith, kWithout };
  virtual ~JsonWriter() = default;

  JsonWriter& begin_object() { return begin("{"); }
  JsonWriter& end_object() { return finish("}"); }
  JsonWriter& begin_array() { return begin("["); }
  JsonWriter& end_array() { return finish("]"); }
  // For one JSON text on each line.
  JsonWriter& end_line();
  JsonWriter& key(std::string_view name);
  // Constant JSON up to the place of a value, such as {"type":"text","value": in one piece. For what each cell of a result has.
  JsonWriter& begin(std::string_view part);

  // Bytes that are not UTF-8 become U+FFFD. Long values are written in pieces.
  JsonWriter& text(std::string_view text);
  JsonWriter& text_or_null(const char* value) { return value != nullptr ? text(value) : null(); }
  JsonWriter& base64(std::string_view bytes, Padding padding = Padding::kWith);
  template <std::integral Number>
  JsonWriter& number(Number value) {
    return raw(std::to_string(value));
  }
  // As Go and Rust write it: 1.0 is "1". JSON has no infinity: that is null.
  JsonWriter& real(double value);
  JsonWriter& boolean(bool value) { return raw(value ? "true" : "false"); }
  JsonWriter& null() { return raw("null"); }
  // As docs/reference/sql.md has SQL values: 1.0 stays "1.0", and a blob is {"$blob":"base64"}.
  JsonWriter& value(const Value& value);
  JsonWriter& blob(std::string_view bytes) { return begin_object().key("$blob").base64(bytes).end_object(); }
  // A value that is JSON already.
  JsonWriter& raw(std::string_view json);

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
