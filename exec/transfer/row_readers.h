// Reads the rows of a CSV or JSON file of any size, and holds only the one at hand. One thread.
#pragma once

#include "base/text/text_reader.h"
#include "exec/transfer/options.h"
#include "exec/transfer/report.h"
#include "exec/transfer/supervisor.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

struct RowSource {
  base::TextReader& text;  // is read from its beginning
  const ImportOptions& options;
  const Supervisor& supervisor;
  Table& table;    // a new one gets the columns that the file names
  Report& report;  // gets what was found out about the file
};

// The error of `take` ends the reading. kArgument, kTooLarge: they name the line.
base::Status read_csv(const RowSource& source, const TakeRow& take);
// A list of objects, or objects one after the other.
base::Status read_json(const RowSource& source, const TakeRow& take);

}  // namespace exec::transfer
