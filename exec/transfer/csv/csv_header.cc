// See csv_header.h. For a table that exists, the header is the line with the most names of its columns. For a new table,
// the header is the first line that is mostly filled. A name that looks like the values below it gets a warning.
#include "exec/transfer/csv/csv_header.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/text/ascii.h"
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
         (!has_unnamed_index(head.lines[head.header], filled_max) || is_evident_header(head, head.header + 1)))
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
Shape shape_below(const CsvHead& head, std::size_t header, std::size_t field) {
  std::map<Shape, std::size_t> counts;
  std::size_t total = 0;
  for (std::size_t i = header + 1; i < head.lines.size(); ++i) {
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

Contrast contrast_of(const CsvHead& head, std::size_t index) {
  const CsvLine& header = head.lines[index];
  Contrast contrast;
  for (std::size_t i = 0; i < header.fields.size(); ++i) {
    const Shape below = shape_below(head, index, i);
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

// The field that shows a line without any evident name to be a row: a number at its beginning, or a NULL.
// Numbers further right name the columns of many tables: years, quantiles, classes.
std::optional<std::size_t> sure_value(const CsvLine& line, const Contrast& contrast, const ImportOptions& options) {
  if (contrast.has_name) return std::nullopt;
  if (!line.quoted[0] && number_in(line.fields[0], '.') && !is_ignored(options, line.fields[0])) return 0;
  for (const std::size_t field : contrast.values) {
    const std::string& text = line.fields[field];
    if ((text.empty() || text == kCsvNull) && !is_ignored(options, text)) return field;
  }
  return std::nullopt;
}

base::Status check_names(const CsvHead& head, const ImportOptions& options, Warnings& warnings) {
  const CsvLine& header = head.lines[head.header];
  const Contrast contrast = contrast_of(head, head.header);
  const std::string advice =
      std::string(kNoHeaderAdvice) + "; if this line is the header, set `skip` to " + std::to_string(header.number - 1);
  if (const auto field = sure_value(header, contrast, options))
    return wrong_line(header.number,
                      cited(header.fields[*field]) + " looks like a value, not like the name of a column" + advice);
  if (contrast.values.empty() && (contrast.has_name || shape_of(header, 0) != Shape::kNumber)) return {};
  const std::string& name = header.fields[contrast.values.empty() ? 0 : contrast.values[0]];
  warnings.add(cited(name) + " was taken as the name of a column" + advice, header.number);
  return {};
}

// Whether a line above the header of a new table can be a title.
bool may_be_title(const CsvHead& head, const CsvLine& line) {
  const CsvLine& header = head.lines[head.header];
  if (header.follows_empty) return true;
  const bool is_shorter = line.filled < header.filled && (header.filled > 2 || line.fields.size() > 1);
  if (head.header + 1 < head.lines.size()) return is_shorter || line.fields[0].starts_with('#');
  return is_shorter && std::none_of(header.fields.begin(), header.fields.end(), is_number);  // else no row would remain
}

bool may_be_name(const std::string& field) {
  for (const char* const missing : {"na", "n/a", "nan", "none", "null", "inf"})
    if (base::equals_ignoring_case(field, missing)) return false;
  return field.empty() || begins_with_letter(field);
}

}  // namespace

bool is_evident_header(const CsvHead& head, std::size_t index) {
  const CsvLine& line = head.lines[index];
  if (index + 1 == head.lines.size() || !std::all_of(line.fields.begin(), line.fields.end(), may_be_name)) return false;
  const Contrast contrast = contrast_of(head, index);
  return contrast.values.empty() && (contrast.has_name || (line.follows_empty && !head.lines[index + 1].follows_empty));
}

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
  for (std::size_t i = 0; i < head.header; ++i) {
    const CsvLine& line = head.lines[i];
    if (table.is_new() ? !may_be_title(head, line) : !header.follows_empty && line.filled >= header.filled)
      return wrong_line(
          line.number,
          "the header seems to be in line " + std::to_string(header.number) +
              ", but this line may be data or the header; set the option `skip` to the number of lines above "
              "the header, or the option `separator`" +
              kNoHeaderAdvice);
    const bool may_be_one_column = table.is_new() && line.fields.size() == 1 && options.separator == 0;
    warnings.add(
        std::string("skipped as a title above the header; the option `skip` decides") +
            (may_be_one_column ? "; for a file of one column, set `separator` to a character that it lacks" : ""),
        line.number);
  }
  return table.is_new() && !options.skip ? check_names(head, options, warnings) : base::ok();
}

}  // namespace exec::transfer
