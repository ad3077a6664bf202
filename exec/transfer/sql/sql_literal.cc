// See sql_literal.h.
#include "exec/transfer/sql/sql_literal.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "base/checksum.h"
#include "base/ids.h"
#include "base/text/json_writer.h"
#include "base/text/utf8.h"

namespace exec::transfer {
namespace {

bool needs_mark(char letter) { return letter == '\n' || letter == '\r' || letter == '\0'; }

// The shell drops a CR before an LF, an editor changes both, and a zero byte ends SQL. So each stands as a mark that replace() takes back.
void append_text(Output& out, std::string_view text) {
  if (std::none_of(text.begin(), text.end(), needs_mark)) {
    out.append("'").append_escaped(text, '\'').append("'");
    return;
  }
  // No mark occurs in the text, and its only backslash is its first character. So no two overlap.
  std::string begin = "\\";
  for (std::uint64_t tries = 0; text.find(begin) != std::string_view::npos; ++tries)
    begin = "\\" + (tries == 0 ? "#" : base::hex16(base::xxh3(base::view_of(text), tries)));
  std::string ends;
  for (const auto& [letter, name] : {std::pair{'\n', 'n'}, {'\r', 'r'}, {'\0', '0'}}) {
    if (text.find(letter) == std::string_view::npos) continue;
    out.append("replace(");
    ends.append(",'").append(begin).append(1, name).append("',char(").append(std::to_string(letter)).append("))");
  }
  out.append("'");
  while (out.status()) {
    const auto* const found = std::find_if(text.begin(), text.end(), needs_mark);
    out.append_escaped({text.begin(), found}, '\'');
    if (found == text.end()) break;
    out.append(begin).append(*found == '\n' ? "n" : *found == '\r' ? "r" : "0");
    text = {found + 1, text.end()};
  }
  out.append("'").append(ends);
}

}  // namespace

void SqlLiterals::append(Output& out, const Cell& cell) const {
  if (cell.type == SQLITE_INTEGER)
    out.append(std::to_string(cell.integer));
  else if (cell.type == SQLITE_FLOAT)
    append_real(out, cell.real);
  else if (cell.type == SQLITE_TEXT && base::is_utf8(cell.text))
    append_text(out, cell.text);
  else if (cell.type == SQLITE_TEXT)
    out.append("CAST(X'").append_hex(cell.text).append("' AS TEXT)");
  else if (cell.type == SQLITE_BLOB)
    out.append("X'").append_hex(cell.text).append("'");
  else
    out.append("NULL");
}

bool SqlLiterals::reads_back(std::string_view text, double value) const {
  if (!cast_) return false;
  sqlite3_bind_text(cast_.get(), 1, text.data(), static_cast<int>(text.size()), SQLITE_TRANSIENT);
  const bool is_same = sqlite3_step(cast_.get()) == SQLITE_ROW && sqlite3_column_double(cast_.get(), 0) == value;
  sqlite3_reset(cast_.get());
  return is_same;
}

// SQLite does not round every decimal number correctly. More digits mostly help; powers of two always do.
void SqlLiterals::append_real(Output& out, double value) const {
  constexpr int kMoreDigits = 18;
  constexpr int kMantissaBits = 53;
  constexpr int kShiftMax = 62;
  base::RealDigits digits{};
  std::string_view text = base::json_real(value, digits);
  if (!std::isinf(value) && !reads_back(text, value)) {
    text = {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), value,
                                         std::chars_format::scientific, kMoreDigits)
                               .ptr};
    if (!reads_back(text, value)) text = {};
  }
  out.append(text);
  if (!text.empty()) return;
  int exponent = 0;
  out.append("1.0*").append(
      std::to_string(static_cast<std::int64_t>(std::ldexp(std::frexp(value, &exponent), kMantissaBits))));
  exponent -= kMantissaBits;
  for (int left = std::abs(exponent); left > 0; left -= kShiftMax)
    out.append(exponent < 0 ? "/" : "*").append(std::to_string(std::int64_t{1} << std::min(left, kShiftMax)));
}

}  // namespace exec::transfer
