// The dialect and the header of a CSV file, and the column of each field. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "exec/transfer/csv/csv_file.h"
#include "exec/transfer/options.h"
#include "exec/transfer/report.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

struct CsvLayout {
  CsvDialect dialect;              // it skips the lines above the header
  std::uint64_t header_line = 0;   // 0: there is none
  std::vector<std::string> names;  // as the header has them
  std::vector<std::optional<std::size_t>>
      columns;                       // of the table, for each of these; nothing: it has no name, or is ignored
  std::vector<std::size_t> unnamed;  // fields that must be empty
  std::size_t width = 0;             // up to the last field that has a name or a column
  bool quotes_texts = false;         // the header shows that every text has quotes

  [[nodiscard]] bool repeats_header(const CsvRecord& record) const;
  // kArgument: the record has too few or too many fields.
  [[nodiscard]] base::Status check_width(const CsvRecord& record) const;
};

// A new table gets its columns. kArgument names the line, and the option that helps.
base::Result<CsvLayout> find_layout(const CsvFile& file, Table& table, const ImportOptions& options,
                                    Warnings& warnings);

}  // namespace exec::transfer
