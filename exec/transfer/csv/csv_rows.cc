// The rows of a CSV file; see row_readers.h.
#include <string>
#include <utility>

#include "exec/transfer/csv/csv_text.h"
#include "exec/transfer/csv/csv_values.h"
#include "exec/transfer/row_readers.h"

namespace exec::transfer {
namespace {

class CsvRows {
 public:
  CsvRows(const RowSource& source, const CsvLayout& layout, const CsvNotation& notation, const TakeRow& take)
      : report_(source.report),
        layout_(layout),
        take_(take),
        values_(source.table, source.options, layout, notation, source.report) {
    for (const auto& column : layout.columns)
      if (column) row_.columns.push_back(*column);
    row_.cells.resize(row_.columns.size());
    for (const std::size_t column : row_.columns) report_.columns.push_back({source.table.columns()[column].name});
  }

  base::Status take(const CsvRecord& record) {
    if (record.line == layout_.header_line) return {};
    const bool has_no_value = is_empty(record);
    if (has_no_value && empty_rows_++ == 0) first_empty_ = record.line;
    // A blank line at the end of the file gets no warning, unless it may be a row of one NULL.
    if (has_no_value && record.fields.size() < 2 && layout_.width > 1) return {};
    for (; empty_rows_ > 0; --empty_rows_) report_.warnings.add("an empty row was skipped", first_empty_);
    if (has_no_value) return {};
    if (layout_.repeats_header(record)) {
      report_.warnings.add("a repeated header was skipped", record.line);
      return {};
    }
    HQL_TRY(layout_.check_width(record));
    if (const auto made = make_row(record); !made) return at_line(record.line, made.error());
    return take_(row_);
  }

  void end() { values_.end(); }

 private:
  base::Status make_row(const CsvRecord& record) {
    for (const std::size_t i : layout_.unnamed)
      if (i < record.fields.size() && !trimmed(record.fields[i].text).empty())
        return base::make_error(
            base::Code::kArgument,
            cited(record.fields[i].text) + " is in field " + std::to_string(i + 1) +
                ", which has no name in the header; give it one, or set the option `ignore` to \"\"");
    row_.line = record.line;
    for (std::size_t i = 0, cell = 0; i < layout_.width; ++i) {
      if (!layout_.columns[i]) continue;
      HQL_ASSIGN(value, values_.value_of(record.fields[i], *layout_.columns[i], record.line));
      row_.cells[cell++] = value;
    }
    return {};
  }

  Report& report_;
  const CsvLayout& layout_;
  const TakeRow& take_;
  CsvValues values_;
  Row row_;
  std::uint64_t empty_rows_ = 0;  // without a warning so far
  std::uint64_t first_empty_ = 0;
};

}  // namespace

base::Result<ReadRows> examine_csv(const RowSource& source) {
  Report& report = source.report;
  HQL_ASSIGN(file, CsvFile::open(source.text, source.options.preview, source.supervisor.hold));
  HQL_ASSIGN(layout, find_layout(file, source.table, source.options, report.warnings));
  HQL_TRY(source.table.choose_types(source.options.types));
  HQL_ASSIGN(notation, guess_types(file, layout, source.table, source.options, report.warnings));
  report.separator = layout.dialect.separator;
  report.quoting = layout.dialect.quoting;
  report.header_line = layout.header_line;
  return ReadRows([source, file = std::move(file), layout = std::move(layout),
                   notation = std::move(notation)](const TakeRow& take) -> base::Status {
    CsvRows rows(source, layout, notation, take);
    HQL_TRY(file.read(layout.dialect, [&rows](const CsvRecord& record) { return rows.take(record); }));
    rows.end();
    return {};
  });
}

}  // namespace exec::transfer
