// Guesses the decimal mark of a CSV file, and the types of a new table, before any row is stored. One thread.
#pragma once

#include <string_view>
#include <vector>

#include "exec/transfer/csv/csv_layout.h"

namespace exec::transfer {

struct CsvNotation {
  std::vector<char> decimals;  // by column of the table; 0: its values have not shown a mark
  char hint = 0;               // the likelier mark of a file that has both; 0: neither
  bool is_contested = false;   // a column that stays text may have decimal commas, so 1.234 is ambiguous
  bool quotes_all = false;     // so quotes say nothing about a type
};

// Whether a number with a decimal comma is also a list, as 2,4 is. -0,5 and 3,05 are none.
bool may_be_list(std::string_view number);

// Each column of `table` without a kind gets its type. That reads the whole file. For a table that exists, the reading
// ends as soon as no later row can change a value. Errors: those of the file.
base::Result<CsvNotation> guess_types(const CsvFile& file, const CsvLayout& layout, Table& table,
                                      const ImportOptions& options, Warnings& warnings);

}  // namespace exec::transfer
