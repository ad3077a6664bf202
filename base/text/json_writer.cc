// See json_writer.h.
#include "base/text/json_writer.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "base/text/base64.h"
#include "base/text/json.h"

namespace base {
namespace {

constexpr std::size_t kPiece = std::size_t{48} << 10;  // of a value; base64 takes three bytes at a time

bool needs_escape(char letter) {
  const auto code = static_cast<unsigned char>(letter);
  return code < 0x20 || code >= 0x7f || letter == '"' || letter == '\\';
}

}  // namespace

std::string_view whole_characters(std::string_view text, std::size_t size_max) {
  if (text.size() <= size_max) return text;
  for (std::size_t end = size_max; end + 4 > size_max; --end)
    if ((static_cast<unsigned char>(text[end]) & 0xc0) != 0x80) return text.substr(0, end);
  return text.substr(0, size_max);  // no UTF-8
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
    if (std::none_of(piece.begin(), piece.end(), needs_escape)) {  // as nearly all text is
      add(piece);
      continue;
    }
    const std::string quoted = json_string(piece);
    add(std::string_view(quoted).substr(1, quoted.size() - 2));
  }
  return finish("\"");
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
  char text[32];
  return std::isfinite(value) ? raw({text, std::to_chars(text, text + sizeof text, value).ptr}) : null();
}

JsonWriter& JsonWriter::value(const Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return number(*integer);
  if (const auto* floating = std::get_if<double>(&value)) return raw(json_number(*floating));
  if (const auto* string = std::get_if<std::string>(&value)) return text(*string);
  if (const auto* bytes = std::get_if<Blob>(&value)) return blob(text_of(bytes->bytes));
  return null();
}

void JsonText::rewind(std::size_t size) {
  text_.resize(size);
  set_after_value(size > 0 && std::string_view("{[:\n").find(text_.back()) == std::string_view::npos);
}

}  // namespace base
