// See csv_layout.h.
#include "exec/transfer/csv/csv_layout.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/text/ascii.h"
#include "exec/transfer/csv/csv_dialect.h"
#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/ignored_columns.h"

namespace exec::transfer {
namespace {

// The fields that have neither a name nor a value. Spreadsheets pad their tables with such fields.
base::Result<std::set<std::size_t>> find_padding(const CsvFile& file, const CsvLayout& layout) {
  std::set<std::size_t> padding;
  for (std::size_t i = 0; i < layout.names.size(); ++i)
    if (layout.names[i].empty()) padding.insert(i);
  if (padding.empty()) return padding;
  const auto look_at = [&](const CsvRecord& record) {
    if (layout.repeats_header(record)) return base::ok();
    for (std::size_t i = 0; i < std::min(record.fields.size(), layout.names.size()); ++i)
      if (layout.names[i].empty() && !trimmed(record.fields[i].text).empty()) padding.erase(i);
    return base::ok();
  };
  HQL_TRY(file.read(layout.dialect, look_at, [&padding] { return padding.empty(); }));
  return padding;
}

// Makes up names for the fields of a header that have none, or repeat one: column1, price_2. They depend only on the
// header, so a second file fits the table that the first has created.
class SpareNames {
 public:
  explicit SpareNames(const std::vector<std::string>& names) {
    for (const std::string& name : names) taken_.insert(base::lower_case(name));
  }

  std::string take(const std::string& stem) {
    std::size_t& number = numbers_[base::lower_case(stem)];
    for (;;) {
      std::string name = ++number == 1 ? stem : stem + "_" + std::to_string(number);
      if (taken_.insert(base::lower_case(name)).second) return name;
    }
  }

 private:
  std::set<std::string> taken_;
  std::map<std::string, std::size_t> numbers_;  // by stem: the last one tried
};

// The name of each field's column. Nothing: the field is left out.
using ColumnNamesOfFields = std::vector<std::optional<std::string>>;

base::Result<ColumnNamesOfFields> name_fields(const CsvFile& file, const CsvLayout& layout, const CsvLine& header,
                                              const Table& table, const ImportOptions& options, Warnings& warnings) {
  HQL_ASSIGN(padding, table.is_new() ? find_padding(file, layout) : std::set<std::size_t>());
  std::vector<std::string> written;
  written.reserve(layout.names.size());
  for (const std::string& field : layout.names) written.emplace_back(name_in(field, options));
  SpareNames spare(written);
  std::set<std::string> seen;
  ColumnNamesOfFields names(written.size());
  for (std::size_t i = 0; i < written.size(); ++i) {
    const std::string& name = written[i];
    if (is_ignored(options, name) || padding.count(i) != 0) continue;
    const bool is_named = !name.empty() || (header.quoted[i] && table.find(name));
    if (is_named) names[i] = name;
    if (is_named && seen.insert(base::lower_case(name)).second) continue;
    const std::string other = spare.take(is_named ? name : "column" + std::to_string(i + 1));
    if (is_ignored(options, other)) {
      names[i] = other;
    } else if (table.is_new() || table.find(other)) {
      names[i] = other;
      warnings.add("field " + std::to_string(i + 1) + (is_named ? " repeats the name " + cited(name) : " has no name") +
                       ", so its column is " + cited(other) + kIgnoreAdvice +
                       (i == 0 && table.is_new() && !options.skip ? ", and `skip` a title" : ""),
                   header.number);
    }
  }
  return names;
}

base::Status map_columns(CsvLayout& layout, const ColumnNamesOfFields& names, Table& table,
                         const ImportOptions& options) {
  std::set<std::size_t> seen;
  layout.columns.resize(names.size());
  layout.width = named_width(layout.names);
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!names[i] && layout.header_line != 0 && layout.names[i].empty() && !is_ignored(options, ""))
      layout.unnamed.push_back(i);
    if (!names[i] || is_ignored(options, *names[i])) continue;
    const auto column = table.column_named(*names[i]);
    if (!column)
      return base::make_error(
          base::Code::kArgument,
          column.error().message + kIgnoreAdvice + (seen.empty() && layout.header_line != 0 ? kNoHeaderAdvice : ""));
    if (!seen.insert(*column).second)
      return base::make_error(base::Code::kArgument, "the column " + cited(*names[i]) + " is named twice; rename one");
    layout.columns[i] = *column;
    layout.width = std::max(layout.width, i + 1);
  }
  return seen.empty() ? base::make_error(base::Code::kArgument, "no column is named") : base::ok();
}

void check_ignored(const CsvLayout& layout, const ColumnNamesOfFields& names, const ImportOptions& options,
                   Warnings& warnings) {
  IgnoredColumns ignored(options);
  for (const std::string& field : layout.names) ignored.mark_found(name_in(field, options));
  for (const auto& name : names) ignored.mark_found(name.value_or(""));
  ignored.warn_of_missing("the file", warnings);
}

// A name of letters and digits needs no quotes.
bool quotes_plain_name(const CsvLine& header) {
  const auto is_plain = [](const std::string& name) {
    return begins_with_letter(name) && std::all_of(name.begin(), name.end(), [](char letter) {
             return letter == '_' || base::is_alphanumeric(letter);
           });
  };
  const auto plain = std::find_if(header.fields.begin(), header.fields.end(), is_plain);
  return plain != header.fields.end() && header.quoted[static_cast<std::size_t>(plain - header.fields.begin())];
}

}  // namespace

// The export quotes a first field that equals the name of its column. `cat` keeps the byte order mark of each file.
bool CsvLayout::repeats_header(const CsvRecord& record) const {
  if (header_line == 0 || record.fields.size() != names.size()) return false;
  std::string_view first = record.fields[0].text;
  if (!record.fields[0].is_quoted && first.starts_with(kByteOrderMark)) {
    first.remove_prefix(kByteOrderMark.size());
    if (first.size() > 1 && first.starts_with('"') && first.ends_with('"')) first = first.substr(1, first.size() - 2);
  } else if (width < 2 || (record.fields[0].is_quoted && !quotes_texts)) {
    return false;
  }
  return first == names[0] &&
         std::equal(record.fields.begin() + 1, record.fields.end(), names.begin() + 1,
                    [](const CsvField& field, const std::string& name) { return field.text == name; });
}

base::Status CsvLayout::check_width(const CsvRecord& record) const {
  if (has_width(record, width, names.size())) return {};
  const std::size_t count = record.fields.size();
  return wrong_line(record.line, "it has " + std::to_string(count) + (count == 1 ? " field" : " fields") + ", and " +
                                     std::to_string(width) + (width == 1 ? " is" : " are") + " named; " +
                                     (count > width ? "put a value that contains the separator in quotes"
                                                    : "add the missing ones, or remove the line") +
                                     ", or set the option `separator`");
}

base::Result<CsvLayout> find_layout(const CsvFile& file, Table& table, const ImportOptions& options,
                                    Warnings& warnings) {
  HQL_ASSIGN(head, choose_dialect(file, table, options, warnings));
  CsvLayout layout{.dialect = head.dialect, .names = options.columns};
  layout.dialect.trims = false;
  if (!options.columns.empty()) {
    ColumnNamesOfFields names;
    for (const std::string& name : options.columns)
      names.push_back(name.empty() ? std::nullopt : std::optional<std::string>(name_in(name, options)));
    check_ignored(layout, names, options, warnings);
    if (!options.skip && !head.lines.empty() && head.lines[0].fields == options.columns)
      warnings.add("this row repeats the names in `columns`; if it is a header, set the option `skip` to " +
                       std::to_string(head.lines[0].number),
                   head.lines[0].number);
    HQL_TRY(map_columns(layout, names, table, options));
    return layout;
  }
  if (!head.status && head.score == 0) return head.status.error();
  if (head.lines.empty()) return base::make_error(base::Code::kArgument, "the file is empty: it has no header");
  if (file.head.find_first_of("\r\n") == std::string::npos && (table.is_new() || head.score % 2 == 0))
    return wrong_line(1, std::string("the file has only this line") + kLineEndsAdvice);
  HQL_TRY(check_header(head, table, options, warnings));
  const CsvLine& header = head.lines[head.header];
  layout.header_line = header.number;
  layout.dialect.skip = header.number - 1;
  layout.names = header.fields;
  layout.quotes_texts = quotes_plain_name(header);
  const CsvHead exact = read_head(file, layout.dialect);
  layout.dialect.trims = exact.lines.empty() || exact.lines[0].fields != header.fields;
  if (layout.dialect.trims)
    warnings.add(
        "the header has spaces around its names, so those around all values were removed; the options `skip` and "
        "`columns` keep them",
        header.number);
  HQL_ASSIGN(names, name_fields(file, layout, header, table, options, warnings));
  check_ignored(layout, names, options, warnings);
  if (const auto mapped = map_columns(layout, names, table, options); !mapped)
    return at_line(header.number, mapped.error());
  return layout;
}

}  // namespace exec::transfer
