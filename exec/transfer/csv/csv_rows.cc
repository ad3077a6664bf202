// The rows of a CSV file; see row_readers.h.
#include <algorithm>
#include <string>

#include "exec/transfer/csv/csv_layout.h"
#include "exec/transfer/csv/csv_values.h"
#include "exec/transfer/row_readers.h"

namespace exec::transfer {
namespace {

constexpr std::size_t kHeadMin = std::size_t{512} << 10;  // bytes that show the layout and the decimal mark

class CsvRows {
 public:
  CsvRows(const RowSource& source, const CsvLayout& layout, const TakeRow& take)
      : source_(source),
        layout_(layout),
        take_(take),
        values_(source.table, source.options, layout.dialect.separator, source.report.warnings) {
    for (std::size_t i = 0; i < layout.columns.size(); ++i) {
      if (layout.columns[i]) row_.columns.push_back(*layout.columns[i]);
      if (layout.columns[i] || !layout.names[i].empty()) width_ = i + 1;
    }
    row_.cells.resize(row_.columns.size());
    for (const std::size_t column : row_.columns)
      source.report.columns.push_back({source.table.columns()[column].name});
  }

  void look_at(std::string_view head, bool is_whole) {
    CsvRecords records(layout_.dialect, [this](const CsvRecord& record) {
      if (record.line == layout_.header_line || repeats_header(record)) return base::ok();
      for (std::size_t i = 0; i < std::min(width_, record.fields.size()); ++i)
        if (layout_.columns[i]) values_.look_at(record.fields[i], *layout_.columns[i]);
      return base::ok();
    });
    if (records.add(head) && is_whole) static_cast<void>(records.end());  // take() meets the same errors
    values_.end_looking();
  }

  base::Status take(const CsvRecord& record) {
    if (record.line == layout_.header_line) return {};
    if (std::all_of(record.fields.begin(), record.fields.end(), is_empty)) {
      if (empty_rows_++ == 0) first_empty_ = record.line;
      return {};
    }
    // Those at the end of the file are not worth a word.
    for (; empty_rows_ > 0; --empty_rows_) source_.report.warnings.add("an empty row was skipped", first_empty_);
    if (repeats_header(record)) {
      source_.report.warnings.add("a repeated header was skipped", record.line);
      return {};
    }
    if (const auto made = make_row(record); !made) return at_line(record.line, made.error());
    return take_(row_);
  }

  [[nodiscard]] char decimal() const { return values_.decimal(); }

 private:
  // The export quotes a first field that equals the name of its column.
  [[nodiscard]] bool repeats_header(const CsvRecord& record) const {
    return layout_.header_line != 0 && width_ > 1 && !record.fields.empty() && !record.fields[0].is_quoted &&
           std::equal(record.fields.begin(), record.fields.end(), layout_.names.begin(), layout_.names.end(),
                      [](const CsvField& field, const std::string& name) { return field.text == name; });
  }

  base::Status make_row(const CsvRecord& record) {
    if (record.fields.size() < width_) return wrong_width(record);
    row_.line = record.line;
    for (std::size_t i = 0, cell = 0; i < record.fields.size(); ++i) {
      const CsvField& field = record.fields[i];
      if (i < width_ && layout_.columns[i]) {
        HQL_ASSIGN(value, values_.value_of(field, *layout_.columns[i], record.line));
        row_.cells[cell++] = value;
      } else if (i >= layout_.columns.size() && !is_empty(field)) {
        return wrong_width(record);
      } else if (!is_empty(field) && !field.text.empty() && layout_.header_line != 0 && layout_.names[i].empty() &&
                 !is_ignored(source_.options, "")) {
        return base::make_error(
            base::Code::kArgument,
            cited(field.text) + " is in field " + std::to_string(i + 1) +
                ", which has no name in the header; give it one, or set the option `ignore` to \"\"");
      }
    }
    return {};
  }

  [[nodiscard]] base::Error wrong_width(const CsvRecord& record) const {
    const std::size_t count = record.fields.size();
    return base::make_error(base::Code::kArgument,
                            "it has " + std::to_string(count) + (count == 1 ? " field" : " fields") + ", and " +
                                std::to_string(width_) + (width_ == 1 ? " is" : " are") + " named; " +
                                (count > width_ ? "put a value that contains the separator in quotes"
                                                : "add the missing ones, or remove the line") +
                                ", or set the option `separator`");
  }

  const RowSource& source_;
  const CsvLayout& layout_;
  const TakeRow& take_;
  CsvValues values_;
  std::size_t width_ = 0;  // up to the last field that has a name
  Row row_;
  std::uint64_t empty_rows_ = 0;  // since the last row
  std::uint64_t first_empty_ = 0;
};

}  // namespace

base::Status read_csv(const RowSource& source, const TakeRow& take) {
  source.text.rewind();
  std::string part;
  bool more = true;
  while (more && part.size() < kHeadMin) {
    HQL_ASSIGN(has_read, source.text.read(part));
    more = has_read;
  }
  const bool is_partial = source.options.preview == Preview::kPartial;
  HQL_ASSIGN(layout, find_layout(part, !more && !is_partial, source.table, source.options, source.report.warnings));
  source.report.separator = layout.dialect.separator;
  source.report.header_line = layout.header_line;
  CsvRows rows(source, layout, take);
  rows.look_at(part, !more && !is_partial);
  CsvRecords records(layout.dialect, [&rows](const CsvRecord& record) { return rows.take(record); });
  while (!part.empty() || more) {
    HQL_TRY(records.add(part));
    if (source.supervisor.hold) HQL_TRY(source.supervisor.hold(records.size()));
    part.clear();
    HQL_ASSIGN(has_read, source.text.read(part));
    more = has_read;
  }
  if (!is_partial) HQL_TRY(records.end());
  source.report.decimal = rows.decimal();
  return {};
}

}  // namespace exec::transfer
