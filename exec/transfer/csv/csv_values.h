// CsvValues: makes values of the fields of CSV, by the kinds of their columns (docs/guides/import-export.md, "Values in CSV"). One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "exec/transfer/csv/csv_records.h"
#include "exec/transfer/options.h"
#include "exec/transfer/report.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

class CsvValues {
 public:
  // All must outlive this object.
  CsvValues(const Table& table, const ImportOptions& options, char separator, Warnings& warnings);

  // For the fields of the first rows, before any value is made: they show the decimal mark.
  void look_at(const CsvField& field, std::size_t column);
  void end_looking();
  // The cell points into the field, or is valid until the next one of this column. kArgument: names the value, and the option that helps.
  base::Result<Cell> value_of(const CsvField& field, std::size_t column, std::uint64_t line);
  // The decimal mark of the file. 0: it has none, or both.
  [[nodiscard]] char decimal() const;

 private:
  struct State {
    char decimal = 0;       // 0: not known yet
    bool has_text = false;  // in the first rows
    std::string bytes;
  };
  [[nodiscard]] bool is_null(const CsvField& field) const;
  Cell text_of(std::string_view text, std::uint64_t line);
  base::Result<Cell> of_numeric_column(const CsvField& field, std::size_t column, std::uint64_t line);
  Cell of_other_column(const CsvField& field, std::size_t column, std::uint64_t line);
  base::Result<Cell> of_new_column(const CsvField& field, std::size_t column, std::uint64_t line);
  // Nothing: it is no number with the decimal mark of this column.
  base::Result<std::optional<Cell>> number_of(std::string_view text, std::size_t column);
  [[nodiscard]] bool is_text_by_quotes(const CsvField& field) const;

  const Table& table_;
  const ImportOptions& options_;
  const char separator_;
  Warnings& warnings_;
  std::vector<State> states_;  // by column
  bool quotes_all_ = true;     // so quotes say nothing about a type
  bool has_quoted_text_ = false;
};

}  // namespace exec::transfer
