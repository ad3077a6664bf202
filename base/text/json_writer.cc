// See json_writer.h.
#include "base/text/json_writer.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>

#include "base/text/base64.h"
#include "base/text/json.h"
#include "base/text/utf8.h"

namespace base {
namespace {

constexpr std::size_t kPiece = std::size_t{48} << 10;  // of a value; base64 takes three bytes at a time

constexpr unsigned kNeedsEscape = 1;
constexpr unsigned kNotAscii = 2;
constexpr auto kByteKinds = [] {
  std::array<std::uint8_t, 256> kinds{};
  for (std::size_t byte = 0; byte < kinds.size(); ++byte)
    kinds[byte] = byte >= 0x80 ? kNotAscii : byte < 0x20 || byte == '"' || byte == '\\' ? kNeedsEscape : 0;
  return kinds;
}();

// The kinds of all its bytes; 0 for plain ASCII.
unsigned kinds_in(std::string_view text) {
  unsigned kinds = 0;
  for (const char letter : text) kinds |= kByteKinds[static_cast<unsigned char>(letter)];
  return kinds;
}

}  // namespace

std::string_view whole_characters(std::string_view text, std::size_t size_max) {
  if (text.size() <= size_max) return text;
  for (std::size_t end = size_max; end + 4 > size_max; --end)
    if ((static_cast<unsigned char>(text[end]) & 0xc0) != 0x80) return text.substr(0, end);
  return text.substr(0, size_max);  // no UTF-8
}

std::string_view json_real(double value, RealDigits& digits) {
  if (std::isnan(value)) return "null";
  if (std::isinf(value)) return value < 0 ? "-1e999" : "1e999";
  const double size = std::fabs(value);
  const bool fixed = size == 0 || (size >= 1e-4 && size < 1e15);
  char* end = std::to_chars(digits.data(), digits.data() + digits.size(), value,
                            fixed ? std::chars_format::fixed : std::chars_format::scientific)
                  .ptr;
  if (fixed && value == std::trunc(value)) end = std::copy_n(".0", 2, end);
  return {digits.data(), end};
}

JsonWriter& JsonWriter::begin(std::string_view part) {
  if (std::exchange(after_value_, false)) add(",");
  add(part);
  return *this;
}

JsonWriter& JsonWriter::finish(std::string_view part) {
  add(part);
  after_value_ = true;
  return *this;
}

JsonWriter& JsonWriter::raw(std::string_view json) {
  begin(json).after_value_ = true;
  return *this;
}

JsonWriter& JsonWriter::end_line() {
  after_value_ = false;
  return begin("\n");
}

JsonWriter& JsonWriter::key(std::string_view name) {
  text(name).after_value_ = false;
  return begin(":");
}

JsonWriter& JsonWriter::text(std::string_view text) {
  begin("\"");
  while (!text.empty() && wanted()) {
    const std::string_view piece = whole_characters(text, kPiece);
    text.remove_prefix(piece.size());
    const unsigned kinds = kinds_in(piece);
    const bool valid = (kinds & kNotAscii) == 0 || is_utf8(piece);
    if (!valid) count_changed();
    if (valid && (kinds & kNeedsEscape) == 0) {  // as nearly all text is
      add(piece);
      continue;
    }
    const std::string quoted = json_string(piece);
    add(std::string_view(quoted).substr(1, quoted.size() - 2));
  }
  return finish("\"");
}

JsonWriter& JsonWriter::exact_text(std::string_view text) {
  return is_utf8(text) ? this->text(text) : begin_object().key("$text").base64(text).end_object();
}

JsonWriter& JsonWriter::base64(std::string_view bytes, Padding padding) {
  begin("\"");
  for (std::size_t at = 0; at < bytes.size() && wanted(); at += kPiece) {
    std::string encoded = base::base64(view_of(bytes.substr(at, kPiece)));
    while (padding == Padding::kWithout && encoded.back() == '=') encoded.pop_back();
    add(encoded);
  }
  return finish("\"");
}

JsonWriter& JsonWriter::real(double value) {
  RealDigits digits;
  std::string_view text = json_real(value, digits);
  if (text.ends_with(".0") && text != "-0.0") text.remove_suffix(2);  // many parsers drop the sign of -0
  return raw(text);
}

JsonWriter& JsonWriter::value(const Value& value) {
  RealDigits digits;
  if (const auto* whole = std::get_if<std::int64_t>(&value)) return number(*whole);
  if (const auto* floating = std::get_if<double>(&value)) return raw(json_real(*floating, digits));
  if (const auto* string = std::get_if<std::string>(&value)) return exact_text(*string);
  if (const auto* bytes = std::get_if<Blob>(&value)) return blob(text_of(bytes->bytes));
  return null();
}

void JsonText::rewind(std::size_t size) {
  text_.resize(size);
  set_after_value(size > 0 && std::string_view("{[:\n").find(text_.back()) == std::string_view::npos);
}

}  // namespace base
