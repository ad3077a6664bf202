// Chooses the separator and the quoting of a CSV file. One thread.
#pragma once

#include "exec/transfer/csv/csv_header.h"

namespace exec::transfer {

// Returns the first lines in the likeliest dialect. If a second one fits the whole file, a warning names its option.
// If no dialect fits, reading the rows gives the error.
base::Result<CsvHead> choose_dialect(const CsvFile& file, const Table& table, const ImportOptions& options,
                                     Warnings& warnings);

}  // namespace exec::transfer
