// See csv_text.h.
#include "exec/transfer/csv/csv_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <initializer_list>

#include "base/text/ascii.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kNumberMax = 400;  // bytes; the largest real has 309 digits
constexpr std::string_view kNoBreakSpace = "\xc2\xa0";

bool is_digit(char letter) { return letter >= '0' && letter <= '9'; }

bool take_one_of(std::string_view& text, std::initializer_list<std::string_view> beginnings) {
  for (const std::string_view each : beginnings) {
    if (text.empty() || text.front() != each.front() || !text.starts_with(each)) continue;
    text.remove_prefix(each.size());
    return true;
  }
  return false;
}

bool is_one_of(std::string_view text, std::initializer_list<std::string_view> words) {
  return std::any_of(words.begin(), words.end(),
                     [text](std::string_view word) { return base::equals_ignoring_case(text, word); });
}

// Digits, perhaps with a point between them, as nearly all numbers are.
bool is_as_in_c(std::string_view text, char decimal) {
  const auto* const end = std::find_if_not(text.begin(), text.end(), [](char each) { return is_digit(each); });
  return end == text.end() ||
         (end != text.begin() && *end == '.' && decimal == '.' && std::all_of(end + 1, text.end(), is_digit));
}

// `plain` is a number as C writes it. from_chars() rounds exactly, and knows no locale.
Cell cell_of(std::string_view plain) {
  const char* const end = plain.data() + plain.size();
  Cell cell{.type = SQLITE_INTEGER};
  if (const auto read = std::from_chars(plain.data(), end, cell.integer); read.ec == std::errc() && read.ptr == end)
    return cell;
  cell = {.type = SQLITE_FLOAT};
  if (std::from_chars(plain.data(), end, cell.real).ec == std::errc()) return cell;
  const bool is_tiny = plain.find("e-") != std::string_view::npos ||
                       (plain.find('e') == std::string_view::npos && plain.find(".000") < 3);
  cell.real = std::copysign(is_tiny ? 0.0 : HUGE_VAL, plain.starts_with('-') ? -1.0 : 1.0);
  return cell;
}

}  // namespace

std::optional<Cell> number_in(std::string_view text, char decimal) {
  if (text.empty() || text.size() > kNumberMax) return std::nullopt;
  if (is_as_in_c(text, decimal)) return cell_of(text);
  char plain[kNumberMax];
  std::size_t size = 0;
  if (take_one_of(text, {"-", "\xe2\x88\x92"}))  // and the minus sign of Unicode
    plain[size++] = '-';
  else
    take_one_of(text, {"+"});
  const auto take_digits = [&] {
    const auto count = static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), is_digit) - text.begin());
    size += text.copy(plain + size, count);
    text.remove_prefix(count);
    return count;
  };
  const bool may_have_groups = !text.starts_with('0');
  std::size_t digits = take_digits();
  const char* const other = decimal == '.' ? "," : ".";
  // 1.095E+01 has decimals, and no thousands.
  const bool is_scientific = text.starts_with(other) && text.size() > 4 && (text[4] == 'e' || text[4] == 'E');
  if (may_have_groups && !is_scientific && digits >= 1 && digits <= 3 && !text.empty())
    while (take_one_of(text, {other, " ", "'", kNoBreakSpace, "\xe2\x80\xaf", "\xe2\x80\x99"}))
      if (take_digits() != 3) return std::nullopt;
  if (text.starts_with(decimal)) {
    plain[size++] = '.';
    text.remove_prefix(1);
    digits += take_digits();
  }
  if (digits == 0) return std::nullopt;
  if (take_one_of(text, {"e", "E"})) {
    plain[size++] = 'e';
    if (text.starts_with('-')) plain[size++] = '-';
    take_one_of(text, {"-", "+"});
    if (take_digits() == 0) return std::nullopt;
  }
  return text.empty() ? std::optional(cell_of({plain, size})) : std::nullopt;
}

std::optional<Cell> plain_number_in(std::string_view text, char decimal) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  if (digits.empty() || !is_digit(digits.front()) || !is_digit(digits.back()) || text == "-0") return std::nullopt;
  if (digits.size() > 1 && digits[0] == '0' && is_digit(digits[1])) return std::nullopt;
  bool is_real = false;
  for (const char letter : digits) {
    const bool is_mark = letter == decimal || letter == 'e' || letter == 'E';
    if (!is_mark && !is_digit(letter) && letter != '+' && letter != '-') return std::nullopt;
    is_real = is_real || is_mark;
  }
  const auto number = number_in(text, decimal);
  return number && (is_real || number->type == SQLITE_INTEGER) ? number : std::nullopt;
}

bool has_too_many_digits(std::string_view digits) {
  constexpr std::ptrdiff_t kDigitsMax = 17;
  if (digits.size() <= kDigitsMax || digits.find_first_of(".,") == std::string_view::npos) return false;
  digits = digits.substr(0, digits.find_first_of("eE"));
  digits = digits.substr(0, digits.find_last_not_of("0.,") + 1);
  digits.remove_prefix(std::min(digits.find_first_not_of("-0.,"), digits.size()));
  return std::count_if(digits.begin(), digits.end(), [](char letter) { return letter >= '0' && letter <= '9'; }) >
         kDigitsMax;
}

bool is_out_of_range(std::string_view text, double real) {
  if (std::isinf(real)) return text != "1e999" && text != "-1e999";
  return real == 0 && text.find_first_of("123456789") < text.find_first_of("eE");
}

std::optional<Cell> infinity_in(std::string_view text) {
  const bool is_negative = take_one_of(text, {"-"});
  if (!is_one_of(text, {"inf", "infinity"})) return std::nullopt;
  return Cell{SQLITE_FLOAT, 0, is_negative ? -HUGE_VAL : HUGE_VAL};
}

std::optional<Cell> true_or_false_in(std::string_view text) {
  return is_one_of(text, {"true", "false"}) ? boolean_in(text) : std::nullopt;
}

std::optional<Cell> boolean_in(std::string_view text) {
  if (is_one_of(text, {"true", "t", "yes"})) return Cell{SQLITE_INTEGER, 1};
  if (is_one_of(text, {"false", "f", "no"})) return Cell{SQLITE_INTEGER, 0};
  return std::nullopt;
}

bool begins_with_letter(std::string_view text) {
  const auto first = static_cast<unsigned char>(text.empty() ? 0 : text[0]);
  return (first >= 'a' && first <= 'z') || (first >= 'A' && first <= 'Z') || first >= 0x80;
}

bool needs_apostrophe(std::string_view text) {
  constexpr std::size_t kDigitsShown = 11;  // more become 1.23457E+11
  text.remove_prefix(std::min(text.find_first_not_of("' "), text.size()));
  if (text.empty()) return false;
  if (std::string_view("=+-@\t\r").find(text.front()) != std::string_view::npos) return true;
  if (text.find_first_not_of("0123456789.eE+-") != std::string_view::npos || !number_in(text, '.')) return false;
  const bool has_point = text.find('.') != std::string_view::npos;
  return !plain_number_in(text) || text.size() > kDigitsShown || text.find_first_of("eE") != std::string_view::npos ||
         (has_point && text.ends_with('0'));
}

std::string_view trimmed(std::string_view text) {
  const auto is_visible = [](char letter) { return letter > ' ' && letter <= '~'; };
  if (text.empty() || (is_visible(text.front()) && is_visible(text.back()))) return text;
  while (take_one_of(text, {" ", "\t", kNoBreakSpace})) {
  }
  while (text.ends_with(' ') || text.ends_with('\t') || text.ends_with(kNoBreakSpace))
    text.remove_suffix(text.ends_with(kNoBreakSpace) ? kNoBreakSpace.size() : 1);
  return text;
}

}  // namespace exec::transfer
