// Reads the rows of a CSV or JSON file of any size, and holds only the one at hand. One thread.
#pragma once

#include <functional>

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

// The error of its argument ends the reading. kArgument, kTooLarge: they name the line.
using ReadRows = std::function<base::Status(const TakeRow&)>;

// Both make every guess about the file, and give a new table its columns and types. What `source` refers to must outlive the result.
base::Result<ReadRows> examine_csv(const RowSource& source);
// A list of objects, or objects one after the other.
base::Result<ReadRows> examine_json(const RowSource& source);

}  // namespace exec::transfer
