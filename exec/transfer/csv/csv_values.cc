// See csv_values.h. 19,25 and 1,234.5 show their decimal mark; 1,234 does not. A numeric column that has shown no mark
// reads 1,234 as a decimal if other columns have that mark, and 1.234 also in any file that is not separated by
// semicolons. If only the file's hint speaks for decimals, the value gets a warning. Else it is an error.
#include "exec/transfer/csv/csv_values.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/text/ascii.h"
#include "base/text/blob_literal.h"
#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr char kApostropheRemoved[] =
    "an apostrophe that protects text in a spreadsheet was removed; the option `raw` keeps it";
constexpr char kEscapesKept[] =
    "backslashes were kept as they are; if they are escapes of PostgreSQL or MySQL, export CSV there";

bool has_backslash_escape(std::string_view text) {
  const std::size_t backslash = text.find('\\');
  return backslash != std::string_view::npos && text.find_first_of("\\nrt", backslash + 1) == backslash + 1;
}

bool has_integer_type(const TableColumn& column) {
  return base::lower_case(column.type).find("int") != std::string::npos;
}

// What a number loses of its text, the greatest change first. Nothing: a program prints the number like that.
std::optional<Conversion> change_of(std::string_view text, const Cell& number, char decimal) {
  if (number.type == SQLITE_FLOAT && (has_too_many_digits(text) || is_out_of_range(text, number.real)))
    return Conversion::kRounded;
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  const auto is_digit = [](char letter) { return letter >= '0' && letter <= '9'; };
  const auto* const end = std::find_if_not(digits.begin(), digits.end(), is_digit);
  const std::string_view rest(end, digits.end());
  if (rest.size() == digits.size() || (digits[0] == '0' && digits.size() > rest.size() + 1))
    return Conversion::kPadding;
  if (rest.empty()) return std::nullopt;
  if (!is_digit(rest.back())) return Conversion::kPadding;
  if (rest[0] == 'e' || rest[0] == 'E') return is_digit(rest[1]) ? std::optional(Conversion::kExponent) : std::nullopt;
  if (rest[0] != decimal) return Conversion::kThousands;
  if (decimal == ',') return Conversion::kDecimalComma;
  const bool ends_with_zero =
      rest.size() > 2 && rest.back() == '0' && std::all_of(rest.begin() + 1, rest.end(), is_digit);
  return ends_with_zero ? std::optional(Conversion::kPadding) : std::nullopt;
}

}  // namespace

CsvValues::CsvValues(const Table& table, const ImportOptions& options, const CsvLayout& layout, CsvNotation notation,
                     Report& report)
    : table_(table),
      options_(options),
      layout_(layout),
      notation_(std::move(notation)),
      report_(report),
      blobs_(table.columns().size()),
      comma_lines_(table.columns().size()) {}

char CsvValues::decimal() const {
  char found = 0;
  for (const char mark : notation_.decimals) {
    if (mark != 0 && found != 0 && mark != found) return 0;
    if (mark != 0) found = mark;
  }
  return found;
}

void CsvValues::end() {
  report_.decimal = decimal();
  for (std::size_t i = 0; i < notation_.decimals.size() && report_.decimal == 0; ++i)
    if (comma_lines_[i] != 0)
      report_.warnings.add(
          "the numeric column " + cited(table_.columns()[i].name) +
              " was read with decimal commas, and another with points; the option `decimal` allows only one mark",
          comma_lines_[i]);
}

Cell CsvValues::converted(Conversion conversion, const CsvField& field, const Cell& cell) {
  report_.conversions.add(conversion, {table_, column_, line_}, field.text, cell);
  return cell;
}

Cell CsvValues::converted_number(const CsvField& field, const Cell& number) {
  const auto change = change_of(field.text, number, notation_.decimals[column_] == ',' ? ',' : '.');
  if (change && notation_.decimals[column_] == ',' && comma_lines_[column_] == 0) comma_lines_[column_] = line_;
  return change ? converted(*change, field, number) : number;
}

Cell CsvValues::text_of(std::string_view text) {
  const bool is_enum = table_.columns()[column_].kind == Kind::kEnum;
  if (!options_.raw && (is_enum ? text.starts_with('\'') : has_apostrophe(text))) {
    report_.warnings.add(kApostropheRemoved, line_);
    text.remove_prefix(1);
  }
  if (layout_.dialect.separator == '\t' && has_backslash_escape(text)) report_.warnings.add(kEscapesKept, line_);
  return {.type = SQLITE_TEXT, .text = text};
}

base::Result<Cell> CsvValues::value_of(const CsvField& field, std::size_t column, std::uint64_t line) {
  column_ = column;
  line_ = line;
  if (!field.is_quoted && field.text.empty()) return Cell{};
  if ((options_.null && field.text == *options_.null && (!field.is_quoted || notation_.quotes_all)) ||
      (!field.is_quoted && field.text == kCsvNull))
    return converted(Conversion::kNull, field, {});
  if (!field.is_quoted && base::decode_blob_literal(field.text, blobs_[column]))
    return converted(Conversion::kBlob, field, {.type = SQLITE_BLOB, .text = blobs_[column]});
  const Kind kind = table_.columns()[column].kind;
  if (kind == Kind::kText) return text_of(field.text);
  if (kind == Kind::kNumber) return of_numeric_column(field);
  return kind == Kind::kBoolean ? of_boolean_column(field) : of_other_column(field);
}

base::Result<std::optional<Cell>> CsvValues::number_of(std::string_view text) {
  char& own = notation_.decimals[column_];
  if (own != 0) return number_in(text, own);
  const std::size_t mark = text.find_first_of(".,");
  const auto with_point = number_in(text, '.');
  if (mark == std::string_view::npos) return with_point;
  const auto with_comma = number_in(text, ',');
  if (!with_point && !with_comma) return with_point;
  if (with_point && with_comma) {
    const char others = decimal();
    if (notation_.is_contested ||
        (others != text[mark] && (others != 0 || text[mark] != '.' || layout_.dialect.separator == ';'))) {
      const std::string doubt = cited(text) + " in the column " + cited(table_.columns()[column_].name) +
                                " may have decimals or thousands; set the option `decimal` to a point or a comma" +
                                (table_.is_new() ? ", or keep the text with the option `types`" : "");
      if (notation_.hint != text[mark]) return base::make_error(base::Code::kArgument, doubt);
      report_.warnings.add(doubt + "; it was read with decimals", line_);
    }
  }
  own = !with_comma ? '.' : !with_point ? ',' : text[mark];
  return own == '.' ? with_point : with_comma;
}

base::Result<Cell> CsvValues::of_numeric_column(const CsvField& field) {
  if (!options_.raw && field.text.starts_with('\''))
    return converted(Conversion::kApostrophe, field, {.type = SQLITE_TEXT, .text = field.text.substr(1)});
  const std::string_view text = trimmed(field.text);
  const auto number = number_of(text);
  if (number && *number) {
    if ((*number)->type == SQLITE_FLOAT && text.find_first_of(".,eE") == std::string_view::npos)
      report_.warnings.add("an integer beyond 64 bits became a REAL, and lost digits", line_);
    const bool has_guessed_comma = options_.decimal == 0 && notation_.decimals[column_] == ',';
    if (has_guessed_comma && (*number)->real != std::trunc((*number)->real) &&
        has_integer_type(table_.columns()[column_]) && may_be_list(text))
      return of_possible_list(field, **number);
    return converted_number(field, **number);
  }
  if (options_.raw && (number || field.is_quoted)) return Cell{.type = SQLITE_TEXT, .text = field.text};
  if (!number) return number.error();
  if (text.empty() || base::equals_ignoring_case(text, "null")) return converted(Conversion::kNull, field, {});
  if (const auto infinity = infinity_in(text)) return converted(Conversion::kInfinity, field, *infinity);
  if (const auto truth = true_or_false_in(text)) return converted(Conversion::kBoolean, field, *truth);
  const std::string what = cited(text) + " in the column " + cited(table_.columns()[column_].name);
  if (const char own = notation_.decimals[column_]; number_in(text, own == '.' ? ',' : '.'))
    return base::make_error(base::Code::kArgument,
                            what + " does not have the decimal mark \"" + own + "\", which " +
                                (options_.decimal != 0 ? "the option `decimal` names" : "earlier rows have"));
  return base::make_error(
      base::Code::kArgument,
      what + " is not a number; correct it, or set the option `null` if it means none, or `raw` to store text");
}

// The field is surely no number if its column, the separator and the other numbers all speak against a decimal comma.
base::Result<Cell> CsvValues::of_possible_list(const CsvField& field, const Cell& number) {
  const std::string column = "the integer column " + cited(table_.columns()[column_].name);
  if (layout_.dialect.separator != ',' || decimal() == ',') {
    report_.warnings.add(column +
                             " got a number with a decimal comma; if it is a list, set the option `decimal` to a "
                             "point, and `raw` to store text",
                         line_);
    return converted_number(field, number);
  }
  if (options_.raw) return Cell{.type = SQLITE_TEXT, .text = field.text};
  return base::make_error(
      base::Code::kArgument,
      cited(field.text) + " in " + column +
          " is not a number, because the file has decimal points; correct it, or set the option `raw` to store text");
}

// The export puts the text "true" in quotes. Other writers quote every text, and then the header too.
Cell CsvValues::of_boolean_column(const CsvField& field) {
  if (!field.is_quoted || layout_.quotes_texts || (layout_.header_line == 0 && notation_.quotes_all)) {
    const std::string_view text = trimmed(field.text);
    const TableColumn& column = table_.columns()[column_];
    if (column.habit.keeps_word(text))
      return options_.raw ? text_of(field.text) : Cell{.type = SQLITE_TEXT, .text = text};
    if (const auto truth = options_.raw ? true_or_false_in(text) : boolean_in(text)) {
      if (!table_.is_new() && !column.habit.has_number && column.habit.word.empty() && !true_or_false_in(text))
        report_.warnings.add(
            "the BOOLEAN column " + cited(column.name) +
                " has no 1, 0 or such word to go by, so words became 1 and 0; the option `raw` keeps them",
            line_);
      return converted(Conversion::kBoolean, field, *truth);
    }
    if (text.empty() && !options_.raw) return converted(Conversion::kNull, field, {});
  }
  return of_other_column(field);
}

Cell CsvValues::of_other_column(const CsvField& field) {
  const char mark = notation_.decimals[column_] == ',' ? ',' : '.';
  const bool is_text = field.is_quoted && !notation_.quotes_all &&
                       (mark != layout_.dialect.separator || has_needless_quotes(field, mark));
  const auto number = is_text ? std::nullopt : plain_number_in(field.text, mark);
  if (number) return converted_number(field, *number);
  if (!field.is_quoted && options_.decimal == 0 && mark == '.' && plain_number_in(field.text, ',') &&
      !table_.columns()[column_].habit.has_list)
    report_.warnings.add("a field that may have a decimal comma stayed text; the option `decimal` decides", line_);
  return text_of(field.text);
}

}  // namespace exec::transfer
