// See csv_values.h. 19,25 and 1,234.5 show their decimal mark; 1,234 does not. A column keeps the first mark that it shows. One that has shown none
// reads 1,234 as a decimal if other columns have that mark, and 1.234 also in any file that is not separated by semicolons. Else it is an error.
#include "exec/transfer/csv/csv_values.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr char kApostropheRemoved[] =
    "an apostrophe that protects text in a spreadsheet was removed; the option `raw` keeps it";

// For a REAL. An integer of 64 bits may have more.
bool has_too_many_digits(std::string_view digits) {
  constexpr std::ptrdiff_t kDigitsMax = 17;
  if (digits.size() <= kDigitsMax || digits.find_first_of(".,") == std::string_view::npos) return false;
  digits = digits.substr(0, digits.find_first_of("eE"));
  digits = digits.substr(0, digits.find_last_not_of("0.,") + 1);
  digits.remove_prefix(std::min(digits.find_first_not_of("0.,"), digits.size()));
  return std::count_if(digits.begin(), digits.end(), [](char letter) { return letter >= '0' && letter <= '9'; }) >
         kDigitsMax;
}

// What else programs write in a numeric column.
std::optional<Cell> word_in(std::string_view text) {
  const std::pair<std::string_view, Cell> words[] = {{"", {}},
                                                     {"null", {}},
                                                     {"true", {SQLITE_INTEGER, 1}},
                                                     {"false", {SQLITE_INTEGER, 0}},
                                                     {"inf", {SQLITE_FLOAT, 0, HUGE_VAL}},
                                                     {"infinity", {SQLITE_FLOAT, 0, HUGE_VAL}},
                                                     {"-inf", {SQLITE_FLOAT, 0, -HUGE_VAL}},
                                                     {"-infinity", {SQLITE_FLOAT, 0, -HUGE_VAL}}};
  for (const auto& [word, cell] : words)
    if (text.size() == word.size() &&
        (text.empty() || sqlite3_strnicmp(text.data(), word.data(), static_cast<int>(word.size())) == 0))
      return cell;
  return std::nullopt;
}

}  // namespace

CsvValues::CsvValues(const Table& table, const ImportOptions& options, char separator, Warnings& warnings)
    : table_(table),
      options_(options),
      separator_(separator),
      warnings_(warnings),
      states_(table.columns().size(), {options.decimal}) {}

void CsvValues::look_at(const CsvField& field, std::size_t column) {
  const std::string_view text = trimmed(field.text);
  if (text.empty() || is_null(field)) return;
  quotes_all_ = quotes_all_ && field.is_quoted;
  const bool with_point = number_in(text, '.').has_value();
  const bool with_comma = number_in(text, ',').has_value();
  has_quoted_text_ = has_quoted_text_ || (field.is_quoted && !with_point && !with_comma);
  State& state = states_[column];
  state.has_text = state.has_text || (!with_point && !with_comma);
  if (state.decimal == 0 && with_point != with_comma) state.decimal = with_point ? '.' : ',';
}

void CsvValues::end_looking() {
  quotes_all_ = quotes_all_ && has_quoted_text_;
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const Kind kind = table_.columns()[i].kind;
    if (kind == Kind::kText || (kind != Kind::kNumber && states_[i].has_text)) states_[i].decimal = options_.decimal;
    // In a column without a type, "1,5" is text unless the separator says that commas are decimal.
    if (kind == Kind::kAny && separator_ == ',') states_[i].decimal = options_.decimal;
  }
}

char CsvValues::decimal() const {
  char found = 0;
  for (const State& state : states_) {
    if (state.decimal != 0 && found != 0 && state.decimal != found) return 0;
    if (state.decimal != 0) found = state.decimal;
  }
  return found;
}

bool CsvValues::is_null(const CsvField& field) const {
  if (options_.null && field.text == *options_.null && (!field.is_quoted || quotes_all_)) return true;
  return !field.is_quoted && (field.text.empty() || field.text == kCsvNull);
}

bool CsvValues::is_text_by_quotes(const CsvField& field) const {
  return field.is_quoted && !quotes_all_ && field.text.find(separator_) == std::string_view::npos &&
         field.text.find(',') == std::string_view::npos;  // Excel quotes a comma between tabs too
}

Cell CsvValues::text_of(std::string_view text, std::uint64_t line) {
  if (!options_.raw && has_apostrophe(text)) {
    warnings_.add(kApostropheRemoved, line);
    text.remove_prefix(1);
  }
  return {.type = SQLITE_TEXT, .text = text};
}

base::Result<Cell> CsvValues::value_of(const CsvField& field, std::size_t column, std::uint64_t line) {
  if (is_null(field)) return Cell{};
  if (std::string& bytes = states_[column].bytes; !field.is_quoted && blob_in(field.text, bytes))
    return Cell{.type = SQLITE_BLOB, .text = bytes};
  switch (table_.columns()[column].kind) {
    case Kind::kNumber:
      return of_numeric_column(field, column, line);
    case Kind::kAny:
      return of_other_column(field, column, line);
    case Kind::kUnknown:
      return of_new_column(field, column, line);
    case Kind::kText:
      break;
  }
  return text_of(field.text, line);
}

base::Result<std::optional<Cell>> CsvValues::number_of(std::string_view text, std::size_t column) {
  char& own = states_[column].decimal;
  if (own != 0) return number_in(text, own);
  const std::size_t mark = text.find_first_of(".,");
  const auto with_point = number_in(text, '.');
  if (mark == std::string_view::npos) return with_point;
  const auto with_comma = number_in(text, ',');
  if (!with_point && !with_comma) return with_point;
  if (with_point && with_comma) {
    const char others = decimal();
    if (others != text[mark] && (others != 0 || text[mark] != '.' || separator_ == ';'))
      return base::make_error(base::Code::kArgument,
                              cited(text) + " in the column " + cited(table_.columns()[column].name) +
                                  " may have decimals or thousands; set the option `decimal` to a point or a comma");
  }
  own = !with_comma ? '.' : !with_point ? ',' : text[mark];
  return own == '.' ? with_point : with_comma;
}

base::Result<Cell> CsvValues::of_numeric_column(const CsvField& field, std::size_t column, std::uint64_t line) {
  if (!options_.raw && field.text.starts_with('\'')) return Cell{.type = SQLITE_TEXT, .text = field.text.substr(1)};
  const std::string_view text = trimmed(field.text);
  const auto number = number_of(text, column);
  if (number && *number) {
    if ((*number)->type == SQLITE_FLOAT && text.find_first_of(".,eE") == std::string_view::npos)
      warnings_.add("an integer beyond 64 bits became a REAL, and lost digits", line);
    return **number;
  }
  if (options_.raw && (number || field.is_quoted)) return Cell{.type = SQLITE_TEXT, .text = field.text};
  if (!number) return number.error();
  if (const auto word = word_in(text)) return *word;
  const std::string what = cited(text) + " in the column " + cited(table_.columns()[column].name);
  if (const char own = states_[column].decimal; number_in(text, own == '.' ? ',' : '.'))
    return base::make_error(base::Code::kArgument,
                            what + " does not have the decimal mark \"" + own + "\", which " +
                                (options_.decimal != 0 ? "the option `decimal` names" : "earlier rows have"));
  return base::make_error(
      base::Code::kArgument,
      what + " is not a number; correct it, or set the option `null` if it means none, or `raw` to store text");
}

Cell CsvValues::of_other_column(const CsvField& field, std::size_t column, std::uint64_t line) {
  const char mark = states_[column].decimal == ',' ? ',' : '.';
  const auto number =
      field.is_quoted && (!quotes_all_ || field.text.empty()) && (mark != separator_ || is_text_by_quotes(field))
          ? std::nullopt
          : plain_number_in(field.text, mark);
  return number ? *number : text_of(field.text, line);
}

// What would lose a character as a number stays text: 007, +49, 20 digits, 192.168.100.200.
base::Result<Cell> CsvValues::of_new_column(const CsvField& field, std::size_t column, std::uint64_t line) {
  const std::string_view text = trimmed(field.text);
  if (text.empty() && (quotes_all_ || !field.is_quoted)) return Cell{};
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  const bool is_code =
      text.starts_with('+') || (digits.size() > 1 && digits[0] == '0' && digits[1] != '.' && digits[1] != ',');
  if (is_code || is_text_by_quotes(field) || has_too_many_digits(digits)) return text_of(field.text, line);
  const auto number = number_of(text, column);
  if (!number) return Cell{.type = SQLITE_FLOAT};  // if the column stays numeric, its second reading reports it
  const bool has_decimals =
      *number && (*number)->type == SQLITE_FLOAT && text.find(states_[column].decimal) != std::string_view::npos;
  const bool has_one_group =
      *number && digits.size() <= sizeof "123,456" - 1 && text.find_first_of(".,") != std::string_view::npos;
  const bool is_plain = *number && plain_number_in(text) &&
                        (text.find_first_of("eE") == std::string_view::npos ||
                         text.find_first_of("+-", 1) != std::string_view::npos || text == "1e999" || text == "-1e999");
  return has_decimals || has_one_group || is_plain ? **number : text_of(field.text, line);
}

}  // namespace exec::transfer
