// What the fields of CSV mean beside plain text: numbers as people write them, and the marks that the export writes and the import reads.
// Any thread.
#pragma once

#include <optional>
#include <string_view>

#include "exec/results.h"

namespace exec::transfer {

inline constexpr std::string_view kCsvNull =
    "\\N";  // an empty field is NULL too, but a row of these would be an empty row
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

// An integer or a real with this decimal mark ('.' or ','): -12, 19,25, 1.5e3, 1.234,50, 1 234, 1'234.50. Too large for 64 bits: a real.
std::optional<Cell> number_in(std::string_view text, char decimal);
// Only as a program prints one: no leading zero, plus sign or groups, and an integer fits 64 bits.
std::optional<Cell> plain_number_in(std::string_view text, char decimal = '.');
// With either decimal mark.
inline bool is_number(std::string_view text) { return number_in(text, '.') || number_in(text, ','); }
// Whether a number with a decimal mark has more digits than a REAL.
bool has_too_many_digits(std::string_view digits);
// Whether the text became infinite or zero as this REAL. The export writes infinity as 1e999.
bool is_out_of_range(std::string_view text, double real);
// Words in any letter case: inf and -infinity; true and false as 1 and 0; these, and t, f, yes and no.
std::optional<Cell> infinity_in(std::string_view text);
std::optional<Cell> true_or_false_in(std::string_view text);
std::optional<Cell> boolean_in(std::string_view text);
// Any character outside ASCII counts as a letter.
bool begins_with_letter(std::string_view text);
// Whether a spreadsheet would run this text as a formula, or read it as a number and lose characters. Then it gets a leading apostrophe.
// Those that it has do not count, so that one can always be removed again.
bool needs_apostrophe(std::string_view text);
inline bool has_apostrophe(std::string_view text) { return text.starts_with('\'') && needs_apostrophe(text); }
// Without spaces, tabs and no-break spaces around it.
std::string_view trimmed(std::string_view text);

}  // namespace exec::transfer
