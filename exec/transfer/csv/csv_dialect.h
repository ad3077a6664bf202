// Chooses the separator and the quoting of a CSV file. One thread.
#pragma once

#include "exec/transfer/csv/csv_header.h"

namespace exec::transfer {

// Returns the first lines in the chosen dialect. kArgument: two dialects fit the whole file; names the option that
// decides. If no dialect fits, the likeliest is chosen, and reading its rows gives the error.
base::Result<CsvHead> choose_dialect(const CsvFile& file, const Table& table, const ImportOptions& options,
                                     Warnings& warnings);

}  // namespace exec::transfer
