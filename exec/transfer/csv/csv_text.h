// What the fields of CSV mean beside plain text: numbers as people write them, and the marks that the export writes and the import reads.
// Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "exec/results.h"

namespace exec::transfer {

inline constexpr std::string_view kCsvNull =
    "\\N";  // an empty field is NULL too, but a row of these would be an empty row

// An integer or a real with this decimal mark ('.' or ','): -12, 19,25, 1.5e3, 1.234,50, 1 234, 1'234.50. Too large for 64 bits: a real.
std::optional<Cell> number_in(std::string_view text, char decimal);
// Only as a program prints one: no leading zero, plus sign or groups, and an integer fits 64 bits.
std::optional<Cell> plain_number_in(std::string_view text, char decimal = '.');
// The bytes of x'00ff'. False: it is something else.
bool blob_in(std::string_view text, std::string& bytes);
// Whether a spreadsheet would run this text as a formula, or read it as a number and lose characters. Then it gets a leading apostrophe.
// Those that it has do not count, so that one can always be removed again.
bool needs_apostrophe(std::string_view text);
inline bool has_apostrophe(std::string_view text) { return text.starts_with('\'') && needs_apostrophe(text); }
// Without spaces, tabs and no-break spaces around it.
std::string_view trimmed(std::string_view text);

}  // namespace exec::transfer
