// CsvValues: makes values of the fields of CSV, by the kinds of their columns (reference/import-export.md, "Values in CSV"). One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "exec/transfer/csv/csv_types.h"

namespace exec::transfer {

class CsvValues {
 public:
  // The references must outlive this object. `report` gets the warnings and the conversions.
  CsvValues(const Table& table, const ImportOptions& options, const CsvLayout& layout, CsvNotation notation,
            Report& report);

  // The cell points into the field, or is valid until the next one of this column. kArgument: names the value, and the option that helps.
  base::Result<Cell> value_of(const CsvField& field, std::size_t column, std::uint64_t line);
  // After the last row: reports the decimal mark.
  void end();

 private:
  // The decimal mark of the file. 0: it has none, or both.
  [[nodiscard]] char decimal() const;
  Cell text_of(std::string_view text);
  base::Result<Cell> of_numeric_column(const CsvField& field);
  // For a field such as 2,4 in an INTEGER column, which is `number` or a list.
  base::Result<Cell> of_possible_list(const CsvField& field, const Cell& number);
  Cell of_boolean_column(const CsvField& field);
  Cell of_other_column(const CsvField& field);
  // Nothing: it is no number with the decimal mark of this column.
  base::Result<std::optional<Cell>> number_of(std::string_view text);
  // Both report how the field became the cell, and return the cell.
  Cell converted(Conversion conversion, const CsvField& field, const Cell& cell);
  Cell converted_number(const CsvField& field, const Cell& number);

  const Table& table_;
  const ImportOptions& options_;
  const CsvLayout& layout_;
  CsvNotation notation_;
  Report& report_;
  std::vector<std::string> blobs_;          // by column
  std::vector<std::uint64_t> comma_lines_;  // by column: of its first number with a decimal comma
  std::size_t column_ = 0;                  // of the field at hand
  std::uint64_t line_ = 0;
};

}  // namespace exec::transfer
