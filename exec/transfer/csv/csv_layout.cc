// See csv_layout.h. The first records are read with each separator. For a table that exists, the record with the most names of its columns is
// the header. For a new one, the separator gives the most records of one width, and the header is the first that is mostly filled.
#include "exec/transfer/csv/csv_layout.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kLinesMax = 100;

// A record that is not empty.
struct Line {
  std::vector<std::string> fields;
  std::vector<bool> quoted;
  std::size_t filled = 0;
  std::uint64_t number = 0;
  bool follows_empty = false;
};
struct Reading {
  CsvDialect dialect;
  std::vector<Line> lines;
  base::Status status;     // why there are no more
  std::size_t header = 0;  // of `lines`
  std::size_t score = 0;   // 0: nothing speaks for this separator
};

Reading read(std::string_view head, bool is_whole, const CsvDialect& dialect) {
  Reading reading{dialect};
  bool follows_empty = false;
  CsvRecords records(dialect, [&](const CsvRecord& record) -> base::Status {
    Line line{.number = record.line, .follows_empty = follows_empty};
    for (const CsvField& field : record.fields) {
      line.fields.emplace_back(field.text);
      line.quoted.push_back(field.is_quoted);
      line.filled += is_empty(field) ? 0U : 1U;
    }
    follows_empty = line.filled == 0;
    if (!follows_empty) reading.lines.push_back(std::move(line));
    return reading.lines.size() < kLinesMax ? base::ok() : base::make_error(base::Code::kInterrupted, "enough");
  });
  reading.status = records.add(head);
  if (reading.status && is_whole) reading.status = records.end();
  if (reading.lines.size() >= kLinesMax) reading.status = base::ok();
  return reading;
}

std::string_view name_in(std::string_view field, const ImportOptions& options) {
  return field.substr(!options.raw && has_apostrophe(field) ? 1 : 0);
}

void judge_by_names(Reading& reading, const Table& table, const ImportOptions& options) {
  for (std::size_t i = 0; i < (options.skip ? std::min<std::size_t>(1, reading.lines.size()) : reading.lines.size());
       ++i) {
    const Line& line = reading.lines[i];
    std::set<std::size_t> named;
    for (const std::string& field : line.fields)
      if (const auto column = field.empty() ? std::nullopt : table.find(name_in(field, options))) named.insert(*column);
    const std::size_t score = 2 * named.size() + (named.size() == line.filled ? 1 : 0);
    if (score <= reading.score) continue;
    reading.score = score;
    reading.header = i;
  }
}

void judge_by_widths(Reading& reading, const ImportOptions& options) {
  std::map<std::size_t, std::size_t> counts;  // of the lines with each width, from the first that has a separator
  std::size_t filled_max = 0;
  for (const Line& line : reading.lines) {
    if (line.fields.size() > 1 || !counts.empty()) ++counts[line.fields.size()];
    filled_max = std::max(filled_max, line.filled);
  }
  for (const auto& [width, count] : counts)
    if (width > 1 && count >= (counts.count(1) != 0 ? counts.at(1) : 0)) reading.score = std::max(reading.score, count);
  if (!options.columns.empty()) reading.score = options.columns.size() > 1 ? counts[options.columns.size()] : 0;
  if (reading.score == 0 || options.skip) return;
  // A first line that is as wide as the next one has gaps, or is a title that a spreadsheet has padded.
  while (reading.header + 1 < reading.lines.size() && 2 * reading.lines[reading.header].filled <= filled_max)
    ++reading.header;
}

// What stands above the header is skipped only if it cannot be data, nor the header itself.
base::Status check_title(const Reading& reading, const Table& table, Warnings& warnings) {
  const Line& header = reading.lines[reading.header];
  for (std::size_t i = 0; i < reading.header; ++i) {
    const Line& line = reading.lines[i];
    const bool is_shorter =
        line.filled < header.filled && (!table.is_new() || header.filled > 2 || line.fields.size() > 1);
    if (!header.follows_empty && !is_shorter)
      return wrong_line(
          line.number,
          "the header seems to be in line " + std::to_string(header.number) +
              ", but this line may be data or the header; set the option `skip` to the number of lines above "
              "the header, or the option `separator`");
    warnings.add("skipped as a title above the header", line.number);
  }
  return {};
}

// `header`: null when the option `columns` has the names.
base::Status map_columns(CsvLayout& layout, Table& table, const ImportOptions& options, const Line* header) {
  constexpr char kNoHeader[] = "; for a file without a header, set the option `columns`";
  std::set<std::size_t> seen;
  for (std::size_t i = 0; i < layout.names.size(); ++i) {
    const std::string_view name = name_in(layout.names[i], options);
    if (is_ignored(options, name) || (name.empty() && (header == nullptr || !header->quoted[i] || !table.find(name)))) {
      layout.columns.emplace_back();
      continue;
    }
    const auto column = table.column_named(name);
    if (!column)
      return base::make_error(base::Code::kArgument, column.error().message + kIgnoreAdvice +
                                                         (seen.empty() && header != nullptr ? kNoHeader : ""));
    if (!seen.insert(*column).second)
      return base::make_error(base::Code::kArgument, "the column " + cited(name) + " is named twice");
    layout.columns.emplace_back(*column);
    // Years are names too, but no table begins with one.
    if (table.is_new() && header != nullptr && !options.skip && seen.size() == 1 && !header->quoted[i] &&
        number_in(name, '.'))
      return base::make_error(base::Code::kArgument, cited(name) + " is a number and no name" + kNoHeader +
                                                         "; if this is the header, set `skip`");
  }
  return seen.empty() ? base::make_error(base::Code::kArgument, "no column is named") : base::ok();
}

}  // namespace

bool is_empty(const CsvField& field) { return !field.is_quoted && trimmed(field.text).empty(); }

base::Result<CsvLayout> find_layout(std::string_view head, bool is_whole, Table& table, const ImportOptions& options,
                                    Warnings& warnings) {
  // Excel reads such a first line, so some programs write it.
  const bool names_separator = head.starts_with("sep=") && head.find_first_of("\r\n") == 5 && head[4] != '"';
  const std::uint64_t skip = options.skip.value_or(names_separator ? 1 : 0);
  const std::string separators = options.separator != 0 ? std::string(1, options.separator)
                                 : names_separator      ? std::string(1, head[4])
                                                        : ",;\t|";
  std::optional<Reading> best;
  for (const char separator : separators) {
    Reading reading = read(head, is_whole, {separator, true, skip});
    if (table.is_new() || !options.columns.empty())
      judge_by_widths(reading, options);
    else
      judge_by_names(reading, table, options);
    if (!best || reading.score > best->score) best = std::move(reading);
  }
  CsvLayout layout{.dialect = best->dialect, .names = options.columns};
  layout.dialect.trims = false;
  if (options.columns.empty()) {
    if (!best->status && best->score == 0) return best->status.error();
    if (best->lines.empty()) return base::make_error(base::Code::kArgument, "the file is empty: it has no header");
    if (head.find_first_of("\r\n") == std::string_view::npos && (table.is_new() || best->score % 2 == 0))
      return wrong_line(1, std::string("the file has only this line") + kLineEndsAdvice);
    HQL_TRY(check_title(*best, table, warnings));
    const Line& header = best->lines[best->header];
    layout.header_line = header.number;
    layout.dialect.skip = header.number - 1;
    const Reading exact = read(head, is_whole, layout.dialect);
    layout.dialect.trims = exact.lines.empty() || exact.lines[0].fields != header.fields;
    if (layout.dialect.trims)
      warnings.add("the header has spaces around its names, so those around all values were removed", header.number);
    layout.names = header.fields;
  }
  const auto mapped =
      map_columns(layout, table, options, options.columns.empty() ? &best->lines[best->header] : nullptr);
  if (!mapped) return layout.header_line != 0 ? at_line(layout.header_line, mapped.error()) : mapped.error();
  return layout;
}

}  // namespace exec::transfer
