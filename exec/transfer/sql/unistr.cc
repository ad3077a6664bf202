// See unistr.h. The escapes are \\, \XXXX, \uXXXX, \+XXXXXX and \UXXXXXXXX, with hexadecimal digits.
#include "exec/transfer/sql/unistr.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/sqlite_handle.h"
#include "base/text/integer.h"
#include "base/text/utf8.h"
#include "vfs/boundary.h"

namespace exec::transfer {
namespace {

std::optional<std::string> unescaped(std::string_view text) {
  std::string out;
  for (std::size_t at = 0; (at = text.find('\\')) != std::string_view::npos;) {
    out += text.substr(0, at);
    text.remove_prefix(at + 1);
    if (text.starts_with('\\')) {
      out += '\\';
      text.remove_prefix(1);
      continue;
    }
    const std::size_t size = text.starts_with('U') ? 8 : text.starts_with('+') ? 6 : 4;
    if (size != 4 || text.starts_with('u')) text.remove_prefix(1);
    const auto point = base::parse_integer<std::uint32_t>(text.substr(0, size), 16);
    if (text.size() < size || !point || *point > 0x10ffff) return std::nullopt;
    base::append_utf8(out, *point);
    text.remove_prefix(size);
  }
  return out.append(text);
}

void fn_unistr(sqlite3_context* context, int, sqlite3_value** values) noexcept {
  const bool done = vfs::boundary(false, [&] {
    const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(values[0]));
    if (text == nullptr) return sqlite3_value_type(values[0]) == SQLITE_NULL;
    const auto result = unescaped({text, static_cast<std::size_t>(sqlite3_value_bytes(values[0]))});
    if (result)
      sqlite3_result_text64(context, result->data(), result->size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    else
      sqlite3_result_error(context, "invalid Unicode escape", -1);
    return true;
  });
  if (!done) sqlite3_result_error_nomem(context);
}

}  // namespace

base::Status define_unistr(sqlite3* db) {
  constexpr int kHasIt = 3050000;
  if (sqlite3_libversion_number() >= kHasIt ||
      sqlite3_create_function(db, "unistr", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, nullptr, fn_unistr, nullptr, nullptr) ==
          SQLITE_OK)
    return {};
  return base::sqlite_error(db);
}

}  // namespace exec::transfer
