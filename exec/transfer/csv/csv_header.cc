// See csv_header.h. For a table that exists, the header is the line with the most names of its columns. For a new table,
// the header is the first line that is mostly filled, and its fields must not look like the values below them.
#include "exec/transfer/csv/csv_header.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kLinesMax = 100;

// pandas and R write their index first, without a name.
bool has_unnamed_index(const CsvLine& line, std::size_t width_min) {
  const auto is_named = [](const std::string& field) { return !field.empty(); };
  const auto first = std::find_if(line.fields.begin(), line.fields.end(), is_named);
  return line.fields.size() >= width_min && first != line.fields.begin() &&
         std::all_of(first, line.fields.end(), is_named);
}

void judge_by_names(CsvHead& head, const Table& table, const ImportOptions& options) {
  for (std::size_t i = 0; i < (options.skip ? std::min<std::size_t>(1, head.lines.size()) : head.lines.size()); ++i) {
    const CsvLine& line = head.lines[i];
    std::set<std::size_t> named;
    for (const std::string& field : line.fields)
      if (const auto column = field.empty() ? std::nullopt : table.find(name_in(field, options))) named.insert(*column);
    const std::size_t score = 2 * named.size() + (named.size() == line.filled ? 1 : 0);
    if (score <= head.score) continue;
    head.score = score;
    head.header = i;
  }
}

void judge_by_widths(CsvHead& head, const ImportOptions& options) {
  std::map<std::size_t, std::size_t> counts;  // of the lines with each width, from the first that has a separator
  std::size_t filled_max = 0;
  for (const CsvLine& line : head.lines) {
    if (line.fields.size() > 1 || !counts.empty()) ++counts[line.fields.size()];
    filled_max = std::max(filled_max, line.filled);
  }
  for (const auto& [width, count] : counts)
    if (width > 1 && count >= (counts.count(1) != 0 ? counts.at(1) : 0)) head.score = std::max(head.score, count);
  if (!options.columns.empty()) head.score = options.columns.size() > 1 ? counts[options.columns.size()] : 0;
  if (head.score == 0 || options.skip) return;
  // A first line that is as wide as the next one has gaps, or is a title that a spreadsheet has padded.
  while (head.header + 1 < head.lines.size() && 2 * head.lines[head.header].filled <= filled_max &&
         !has_unnamed_index(head.lines[head.header], filled_max))
    ++head.header;
}

enum class Shape : std::uint8_t { kText, kNumber, kQuotedNumber, kDate, kAddress, kBoolean };

Shape shape_of(const CsvLine& line, std::size_t field) {
  const std::string& text = line.fields[field];
  if (is_number(text)) return line.quoted[field] ? Shape::kQuotedNumber : Shape::kNumber;
  if (text.size() >= sizeof "1/1/24" - 1 && text.find_first_not_of("0123456789-/.:+ TZ") == std::string::npos)
    return Shape::kDate;
  if (text.find('.', text.find('@', 1)) != std::string::npos || text.find("://") != std::string::npos)
    return Shape::kAddress;
  return true_or_false_in(text) ? Shape::kBoolean : Shape::kText;
}

// The shape of most values in a field below the header.
Shape shape_below(const CsvHead& head, std::size_t field) {
  std::map<Shape, std::size_t> counts;
  std::size_t total = 0;
  for (std::size_t i = head.header + 1; i < head.lines.size(); ++i) {
    if (field >= head.lines[i].fields.size() || head.lines[i].fields[field].empty()) continue;
    ++counts[shape_of(head.lines[i], field)];
    ++total;
  }
  for (const auto& [shape, count] : counts)
    if (2 * count > total) return shape;
  return Shape::kText;
}

// How the header of a new table compares with the rows below it.
struct Contrast {
  bool has_name = false;            // a field differs from the values of its column, which are no plain text
  std::vector<std::size_t> values;  // the fields that look like the values of their column
};

Contrast contrast_of(const CsvHead& head) {
  const CsvLine& header = head.lines[head.header];
  Contrast contrast;
  for (std::size_t i = 0; i < header.fields.size(); ++i) {
    const Shape below = shape_below(head, i);
    const std::string& name = header.fields[i];
    const bool is_null = name == kCsvNull && !header.quoted[i];
    if (!is_null && (below == Shape::kText || (name.empty() && header.fields[0].empty()))) continue;
    if (is_null || name.empty() || name == "NULL" || shape_of(header, i) == below)
      contrast.values.push_back(i);
    else
      contrast.has_name = true;
  }
  return contrast;
}

bool has_year(const CsvLine& line, std::size_t field) {
  const auto number = field < line.fields.size() ? plain_number_in(line.fields[field]) : std::nullopt;
  return number && number->integer >= 1800 && number->integer <= 2100;
}

// Numbers that name columns: years above other numbers, a rising series, or 0, 1, ... after the index of pandas.
bool are_labels(const CsvHead& head, const std::vector<std::size_t>& fields) {
  const CsvLine& header = head.lines[head.header];
  if (std::all_of(fields.begin(), fields.end(), [&](std::size_t field) { return has_year(header, field); }) &&
      (fields.size() > 1 || !has_year(head.lines.back(), fields[0])))
    return true;
  std::vector<std::int64_t> numbers;
  for (const std::size_t field : fields) {
    const auto number = plain_number_in(header.fields[field]);
    if (!number || number->type != SQLITE_INTEGER) return false;
    numbers.push_back(number->integer);
  }
  return std::adjacent_find(numbers.begin(), numbers.end(), std::greater_equal<>()) == numbers.end() &&
         (numbers.size() > 2 || (header.fields[0].empty() && numbers[0] == 0));
}

base::Status check_names(const CsvHead& head, const Contrast& contrast, Warnings& warnings) {
  const CsvLine& header = head.lines[head.header];
  const auto refuse = [&header](std::size_t field) {
    return wrong_line(header.number, cited(header.fields[field]) +
                                         " looks like a value, not like the name of a column" + kNoHeaderAdvice +
                                         "; if this line is the header, set `skip` to " +
                                         std::to_string(header.number - 1));
  };
  if (!contrast.has_name && shape_of(header, 0) == Shape::kNumber) return refuse(0);
  if (contrast.values.empty()) return {};
  if (!contrast.has_name && !are_labels(head, contrast.values)) return refuse(contrast.values[0]);
  warnings.add(cited(header.fields[contrast.values[0]]) + " was taken as the name of a column" + kNoHeaderAdvice,
               header.number);
  return {};
}

// Whether a line above the header of a new table is surely not the header itself.
bool is_title(const CsvHead& head, const CsvLine& line, const Contrast& contrast) {
  const CsvLine& header = head.lines[head.header];
  if (header.follows_empty) return true;
  const bool has_rows = head.header + 1 < head.lines.size();
  const bool is_prose = std::any_of(line.fields.begin(), line.fields.end(), [](const std::string& field) {
    return field.find_first_of(" :#") != std::string::npos;
  });
  const bool is_shorter = line.filled < header.filled && (header.filled > 2 || line.fields.size() > 1);
  const bool is_comment = line.fields[0].starts_with('#');
  return has_rows && (is_shorter || is_comment) && (is_prose || (contrast.has_name && contrast.values.empty()));
}

}  // namespace

CsvHead read_head(const CsvFile& file, const CsvDialect& dialect) {
  CsvHead head{dialect};
  bool follows_empty = false;
  CsvRecords records(dialect, [&](const CsvRecord& record) -> base::Status {
    CsvLine line{.number = record.line, .follows_empty = follows_empty};
    for (const CsvField& field : record.fields) {
      line.fields.emplace_back(field.text);
      line.quoted.push_back(field.is_quoted);
      line.filled += is_empty(field) ? 0U : 1U;
    }
    follows_empty = line.filled == 0;
    if (!follows_empty) head.lines.push_back(std::move(line));
    return head.lines.size() < kLinesMax ? base::ok() : base::make_error(base::Code::kInterrupted, "enough");
  });
  head.status = records.add(file.head);
  if (head.status && file.head_is_whole) head.status = records.end();
  if (head.lines.size() >= kLinesMax) head.status = base::ok();
  return head;
}

std::string_view name_in(std::string_view field, const ImportOptions& options) {
  return field.substr(!options.raw && has_apostrophe(field) ? 1 : 0);
}

void find_header(CsvHead& head, const Table& table, const ImportOptions& options) {
  if (table.is_new() || !options.columns.empty())
    judge_by_widths(head, options);
  else
    judge_by_names(head, table, options);
}

base::Status check_header(const CsvHead& head, const Table& table, const ImportOptions& options, Warnings& warnings) {
  const CsvLine& header = head.lines[head.header];
  const Contrast contrast = table.is_new() ? contrast_of(head) : Contrast();
  for (std::size_t i = 0; i < head.header; ++i) {
    const CsvLine& line = head.lines[i];
    if (table.is_new() ? !is_title(head, line, contrast) : !header.follows_empty && line.filled >= header.filled)
      return wrong_line(
          line.number,
          "the header seems to be in line " + std::to_string(header.number) +
              ", but this line may be data or the header; set the option `skip` to the number of lines above "
              "the header, or the option `separator`" +
              kNoHeaderAdvice);
    warnings.add("skipped as a title above the header; the option `skip` decides", line.number);
  }
  return table.is_new() && !options.skip ? check_names(head, contrast, warnings) : base::ok();
}

}  // namespace exec::transfer
