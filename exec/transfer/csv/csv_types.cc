// See csv_types.h. Each value is read with a decimal point and with a decimal comma. A column shows a mark if all its
// values are numbers with only that mark. Such a column is numeric, unless the file shows that "3,10" is a list or
// "3.10" a label. A warning reports each doubt.
#include "exec/transfer/csv/csv_types.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/text/blob_literal.h"
#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

// The first value of some sort.
struct Example {
  std::uint64_t line = 0;
  std::string text;  // cited

  void note(std::string_view value, std::uint64_t at) {
    if (line == 0) *this = {at, cited(value)};
  }
  explicit operator bool() const { return line != 0; }
};

// 007, +49 and 20 digits would lose a character as numbers.
bool is_code(std::string_view text) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  return text.starts_with('+') || (digits.size() > 1 && digits[0] == '0' && digits[1] != '.' && digits[1] != ',') ||
         has_too_many_digits(digits);
}

bool may_be_ip_address(std::string_view text, std::int64_t number) {
  if (std::count(text.begin(), text.end(), '.') != 3) return false;
  for (; number > 0; number /= 1000)
    if (number % 1000 > 255) return false;
  return true;
}

// The values of a column, read with one decimal mark.
struct NumberReading {
  Example misfit;   // no number
  Example grouped;  // 1,234,567: also a list
  Example spaced;   // 555 123 456, 192.168.100.200: rather a code
  bool has_real = false;
  bool has_long_integer = false;

  // Returns whether the text is a number.
  bool add(std::string_view text, const std::optional<Cell>& number, char mark, std::uint64_t line) {
    if (number && number->type == SQLITE_INTEGER && (number->integer != 0 || text == "0")) {
      add_integer(text, number->integer, line);
      return true;
    }
    // 12e3 is rather hexadecimal.
    const bool is_real = number && number->type == SQLITE_FLOAT && !is_out_of_range(text, number->real) &&
                         (text.find(mark) != std::string_view::npos || std::isinf(number->real) ||
                          text.find_first_of("+-", 1) != std::string_view::npos);
    has_real = has_real || is_real;
    if (!is_real) misfit.note(text, line);
    return is_real;
  }

  void add_integer(std::string_view text, std::int64_t integer, std::uint64_t line) {
    has_long_integer = has_long_integer || !fits_real(integer);
    const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
    const auto* const other =
        std::find_if(digits.begin(), digits.end(), [](char letter) { return letter < '0' || letter > '9'; });
    if (other == digits.end()) return;
    if ((*other != '.' && *other != ',') || may_be_ip_address(text, integer))
      spaced.note(text, line);
    else if (digits.size() > sizeof "123,456" - 1)
      grouped.note(text, line);
  }
};

// What tells decimals from lists and version numbers.
class Fractions {
 public:
  void add(std::string_view text, std::uint64_t line) {
    constexpr std::size_t kSpellingsMax = 128;  // 20 MB for 2000 columns
    const std::size_t mark = text.find_last_of(".,");
    const std::string_view fraction = mark == std::string_view::npos ? "" : text.substr(mark + 1);
    is_fixed_ = is_fixed_ && (count_ == 0 || fraction.size() == digits_);
    digits_ = fraction.size();
    ++count_;
    if (fraction.empty()) return;
    first.note(text, line);
    is_no_list_ = is_no_list_ || (text[mark] == ',' && !may_be_list(text));
    has_trailing_zero_ = has_trailing_zero_ || (fraction.size() > 1 && fraction.back() == '0');
    if (text.size() > sizeof "1234,1234" - 1 || twin) return;
    const std::string_view shortest = text.substr(0, text.find_last_not_of('0') + 1);
    const auto known = sizes_.find(shortest);
    if (known != sizes_.end() && known->second != text.size()) twin.note(text, line);
    if (known == sizes_.end() && sizes_.size() < kSpellingsMax) sizes_.emplace(shortest, text.size());
  }

  // -0,5 and 3,05 are no lists. Nor is a column with a fixed number of decimals.
  [[nodiscard]] bool are_surely_decimal() const {
    constexpr std::uint64_t kCountMin = 3;
    constexpr std::uint64_t kCountMinOfOneDigit = 20;
    return is_no_list_ || (is_fixed_ && count_ >= (digits_ > 1 ? kCountMin : kCountMinOfOneDigit));
  }

  [[nodiscard]] bool is_no_list() const { return is_no_list_; }
  // 0,25, or 19,25 above 7,50. Lists can look like that too: 38,40 above 42,44.
  [[nodiscard]] bool look_like_amounts() const {
    return is_no_list_ || (is_fixed_ && digits_ > 1 && sizes_.size() > 1);
  }
  [[nodiscard]] bool has_trailing_zero() const { return has_trailing_zero_; }

  Example first;  // with a point or a comma
  Example twin;   // 3.10 beside 3.1

 private:
  std::uint64_t count_ = 0;
  std::size_t digits_ = 0;
  bool is_fixed_ = true;
  bool is_no_list_ = false;
  bool has_trailing_zero_ = false;
  std::map<std::string, std::size_t, std::less<>>
      sizes_;  // of the first distinct values, by their text without trailing zeros
};

struct ColumnSurvey {
  NumberReading point;
  NumberReading comma;
  Fractions fractions;
  Example text;         // no number with any mark
  Example quoted;       // a number in quotes that it does not need
  Example quoted_null;  // the text of the option `null` in quotes
  char first_mark = 0;  // of a column that is declared numeric
  bool has_number = false;
  bool has_plain_number = false;  // without such quotes
  bool has_price = false;         // such as 10.95
  bool has_infinity = false;
  bool has_blob = false;

  [[nodiscard]] const NumberReading& with(char mark) const { return mark == ',' ? comma : point; }
};

// The decimal marks that the columns of a file show.
struct Marks {
  bool has_point = false;
  bool has_sure_point = false;  // in amounts, or in a numeric column; 1.5 may be a version
  bool has_comma = false;
  bool has_sure_comma = false;
  bool has_proven_comma = false;  // in a value that is no list, or in a column that has numbers
};

class TypeSurvey {
 public:
  TypeSurvey(const CsvLayout& layout, Table& table, const ImportOptions& options)
      : layout_(layout), table_(table), options_(options), columns_(table.columns().size()) {}

  void add(const CsvRecord& record) {
    if (record.line == layout_.header_line || layout_.repeats_header(record)) return;
    for (std::size_t i = 0; i < std::min(layout_.width, record.fields.size()); ++i)
      if (layout_.columns[i]) add_field(record.fields[i], *layout_.columns[i], record.line);
  }

  // A numeric column that shows another mark later gives an error, and no wrong value.
  [[nodiscard]] bool is_settled() const {
    return std::all_of(layout_.columns.begin(), layout_.columns.end(),
                       [this](const std::optional<std::size_t>& column) {
                         const Kind kind = column ? kind_at(*column) : Kind::kText;
                         if (kind == Kind::kUnknown) return false;
                         if (kind == Kind::kText || options_.decimal != 0 || layout_.dialect.separator == ',')
                           return true;
                         const ColumnSurvey& seen = columns_[*column];
                         return kind == Kind::kNumber ? seen.first_mark != 0 || !seen.fractions.first : bool(seen.text);
                       });
  }

  CsvNotation decide(Warnings& warnings) {
    CsvNotation notation{.decimals = std::vector<char>(columns_.size(), options_.decimal), .quotes_all = quotes_all()};
    const Marks marks = shown_marks();
    notation.hint = marks.has_sure_comma && has_semicolons() ? ',' : '\0';
    notation.is_contested = marks.has_comma && (!marks.has_point || has_semicolons());
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      const bool agrees = options_.decimal != 0 || !keeps_text(i, marks);
      if (options_.decimal == 0 && agrees) notation.decimals[i] = shown_mark(i);
      if (notation.decimals[i] == ',') notation.is_contested = false;
      // CsvValues warns of a file that has both marks.
      if (options_.decimal == 0 && notation.decimals[i] == ',' && !marks.has_proven_comma && !marks.has_point &&
          !has_semicolons())
        warn(warnings, i, columns_[i].fractions.first, "was read as a number in the column ",
             "; if it is a list, set the option `decimal` to a point");
      if (!agrees && kind_at(i) == Kind::kUnknown)
        warn(warnings, i, columns_[i].fractions.first, "may be a number or not, so the column ",
             " keeps its text; the option `decimal` decides");
      if (kind_at(i) == Kind::kUnknown)
        table_.set_type(i, agrees ? type_of(i, notation.decimals[i], warnings) : "TEXT");
    }
    return notation;
  }

 private:
  [[nodiscard]] Kind kind_at(std::size_t column) const { return table_.columns()[column].kind; }
  [[nodiscard]] const Habit& habit_at(std::size_t column) const { return table_.columns()[column].habit; }
  [[nodiscard]] bool has_lists(std::size_t column) const {
    return habit_at(column).has_list && !habit_at(column).has_number;
  }
  [[nodiscard]] bool has_semicolons() const { return layout_.dialect.separator == ';'; }
  [[nodiscard]] bool quotes_all() const { return !has_unquoted_ && has_quoted_text_; }

  void add_field(const CsvField& field, std::size_t column, std::uint64_t line) {
    const std::string_view text = trimmed(field.text);
    ColumnSurvey& seen = columns_[column];
    const bool means_null = options_.null && field.text == *options_.null;
    if (text.empty() || (!field.is_quoted && (means_null || field.text == kCsvNull))) return;
    if (means_null) return seen.quoted_null.note(text, line);
    has_unquoted_ = has_unquoted_ || !field.is_quoted;
    has_quoted_text_ = has_quoted_text_ || (!has_unquoted_ && !is_number(text));
    if (kind_at(column) == Kind::kText || seen.first_mark != 0 || (seen.text && seen.has_plain_number)) return;
    const auto with_point = number_in(text, '.');
    const auto with_comma = number_in(text, ',');
    if (kind_at(column) == Kind::kNumber) {
      if (with_point.has_value() != with_comma.has_value()) seen.first_mark = with_point ? '.' : ',';
      if (with_point) seen.fractions.add(text, line);
      return;
    }
    if (!with_point && !with_comma) return add_word(field, seen, line);
    if (is_code(text)) return seen.text.note(text, line);
    const bool fits_point = seen.point.add(text, with_point, '.', line);
    const bool fits_comma = seen.comma.add(text, with_comma, ',', line);
    if (!fits_point && !fits_comma) return seen.text.note(text, line);
    seen.has_number = true;
    seen.has_price = seen.has_price || (!fits_comma && text.size() > 3 && text[text.size() - 3] == '.');
    seen.fractions.add(text, line);
    if (has_needless_quotes(field, layout_.dialect.separator))
      seen.quoted.note(text, line);
    else
      seen.has_plain_number = true;
  }

  void add_word(const CsvField& field, ColumnSurvey& seen, std::uint64_t line) {
    if (seen.text) return;
    if (!field.is_quoted && base::decode_blob_literal(field.text, bytes_))
      seen.has_blob = true;
    else if (!field.is_quoted && !options_.raw && infinity_in(field.text))
      seen.has_infinity = true;
    else
      seen.text.note(field.text, line);
  }

  // The value that keeps a column from being numeric with this mark, or null.
  [[nodiscard]] const Example* obstacle(const ColumnSurvey& seen, char mark) const {
    const NumberReading& reading = seen.with(mark);
    if (seen.text) return &seen.text;
    if (!quotes_all() && (seen.quoted || seen.quoted_null)) return seen.quoted ? &seen.quoted : &seen.quoted_null;
    if (reading.misfit) return &reading.misfit;
    if (reading.has_real) return nullptr;
    if (reading.grouped) return options_.decimal != 0 ? nullptr : &reading.grouped;
    return reading.spaced ? &reading.spaced : nullptr;
  }

  [[nodiscard]] char shown_mark(std::size_t column) const {
    const ColumnSurvey& seen = columns_[column];
    if (kind_at(column) == Kind::kNumber) return seen.first_mark;
    if (kind_at(column) != Kind::kUnknown && layout_.dialect.separator == ',')
      return 0;  // "1,5" is text without a type
    const bool fits_point = obstacle(seen, '.') == nullptr;
    return fits_point == (obstacle(seen, ',') == nullptr) ? '\0' : fits_point ? '.' : ',';
  }

  [[nodiscard]] Marks shown_marks() const {
    Marks marks;
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      const Fractions& fractions = columns_[i].fractions;
      const bool is_numeric = kind_at(i) == Kind::kNumber;
      if (shown_mark(i) == '.') {
        marks.has_point = true;
        if (is_numeric || fractions.look_like_amounts()) marks.has_sure_point = true;
      }
      if (columns_[i].text && columns_[i].has_price) marks.has_sure_point = true;  // beside an "n/a"
      if (shown_mark(i) != ',' || has_lists(i)) continue;
      marks.has_comma = true;
      if (is_numeric || fractions.are_surely_decimal()) marks.has_sure_comma = true;
      if (is_numeric || fractions.is_no_list() || habit_at(i).has_number) marks.has_proven_comma = true;
    }
    return marks;
  }

  // Whether the file or the table shows that a column has lists or labels, although all its values can be numbers.
  [[nodiscard]] bool keeps_text(std::size_t column, const Marks& marks) const {
    const Fractions& fractions = columns_[column].fractions;
    const char shown = shown_mark(column);
    if (shown == 0 || kind_at(column) == Kind::kNumber) return false;
    if (shown == ',' && has_lists(column)) return true;
    const bool uses_points = marks.has_sure_point || (marks.has_point && layout_.dialect.separator == ',');
    if (shown == ',' && uses_points && !has_semicolons() && !marks.has_proven_comma) return true;
    if (fractions.look_like_amounts()) return false;
    if (shown == ',') return fractions.twin || (marks.has_point && !has_semicolons());
    return marks.has_sure_comma && has_semicolons() && fractions.has_trailing_zero();
  }

  // Without a mark, 1.234 is read as a decimal, or gives an error.
  const char* type_of(std::size_t column, char mark, Warnings& warnings) const {
    const ColumnSurvey& seen = columns_[column];
    const char likely = mark != 0 ? mark : seen.point.misfit && !seen.comma.misfit ? ',' : '.';
    const NumberReading& reading = seen.with(likely);
    if (const Example* const value = obstacle(seen, likely)) {
      if (value == &reading.grouped)
        warn(warnings, column, *value, "may be a number or not, so the column ",
             " keeps its text; the option `decimal` decides");
      else if (seen.has_plain_number || (seen.has_number && quotes_all()))
        warn(warnings, column, *value, "is not a plain number, so the column ", " is TEXT");
      return "TEXT";
    }
    if (!seen.has_number) return seen.has_blob && !seen.has_infinity ? "BLOB" : "TEXT";
    if (seen.fractions.twin && reading.has_real)
      warn(warnings, column, seen.fractions.twin, "and another text became the same number in the column ",
           "; the option `types` keeps them as TEXT");
    const bool has_real = reading.has_real || seen.has_infinity || (mark == 0 && seen.fractions.first);
    return seen.has_blob || (has_real && reading.has_long_integer) ? "" : has_real ? "REAL" : "INTEGER";
  }

  void warn(Warnings& warnings, std::size_t column, const Example& value, const char* before, const char* after) const {
    warnings.add(value.text + " " + before + cited(table_.columns()[column].name) + after, value.line);
  }

  const CsvLayout& layout_;
  Table& table_;
  const ImportOptions& options_;
  std::vector<ColumnSurvey> columns_;  // of the table
  bool has_unquoted_ = false;
  bool has_quoted_text_ = false;
  std::string bytes_;  // of the last blob
};

}  // namespace

bool may_be_list(std::string_view number) {
  const std::string_view fraction = number.substr(number.find(',') + 1);
  return (fraction.size() < 2 || (number[0] != '0' && fraction[0] != '0')) &&
         number.find_first_not_of("0123456789,") == std::string_view::npos;
}

base::Result<CsvNotation> guess_types(const CsvFile& file, const CsvLayout& layout, Table& table,
                                      const ImportOptions& options, Warnings& warnings) {
  TypeSurvey survey(layout, table, options);
  const auto add = [&](const CsvRecord& record) -> base::Status {
    if (is_empty(record)) return {};
    HQL_TRY(layout.check_width(record));
    survey.add(record);
    return {};
  };
  HQL_TRY(file.read(layout.dialect, add, [&survey] { return survey.is_settled(); }));
  return survey.decide(warnings);
}

}  // namespace exec::transfer
