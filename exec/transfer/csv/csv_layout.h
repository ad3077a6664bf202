// Finds the separator and the header of a CSV file in its beginning. One thread.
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

struct CsvLayout {
  CsvDialect dialect;              // it skips the lines above the header
  std::uint64_t header_line = 0;   // 0: there is none
  std::vector<std::string> names;  // as the header has them
  std::vector<std::optional<std::size_t>>
      columns;  // of the table, for each of these; nothing: it has no name, or is ignored
};

// Whether it has no text, and no quotes.
bool is_empty(const CsvField& field);
// `head`: the first part of the file, or all of it. A new table gets its columns. kArgument names the line, and the option that helps.
base::Result<CsvLayout> find_layout(std::string_view head, bool is_whole, Table& table, const ImportOptions& options,
                                    Warnings& warnings);

}  // namespace exec::transfer
