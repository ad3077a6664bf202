// RowWriter: rows as CSV, JSON or JSON Lines that an import reads back equal. One thread.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "exec/results.h"
#include "exec/transfer/export.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

class RowWriter {
 public:
  // Both must outlive this object.
  RowWriter(const ExportOptions& options, Output& out) : options_(options), out_(out) {}

  // kArgument, for both: the format cannot hold a name or a value.
  base::Status begin(std::vector<Column> columns);
  base::Status add(const std::vector<Cell>& cells);
  void end();

 private:
  void add_csv(const std::vector<Cell>& cells);
  void add_csv_real(double real);
  void add_csv_text(std::string_view text, Kind kind, bool in_quotes);
  void add_json(const std::vector<Cell>& cells);

  const ExportOptions& options_;
  Output& out_;
  std::vector<Column> columns_;
  std::vector<Kind> kinds_;
  bool has_rows_ = false;
};

}  // namespace exec::transfer
