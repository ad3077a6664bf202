// Exports a table, the rows of a query, or a database as text, from one snapshot (docs/guides/import-export.md). For /db/export, /db/backup
// and `hiqlite export`. A SQLite file comes from exec/copy.h. SQL threads.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/sqlite_handle.h"
#include "exec/request.h"
#include "exec/transfer/options.h"
#include "exec/transfer/output.h"
#include "exec/transfer/supervisor.h"

namespace exec::transfer {

struct ExportOptions {
  Format format = Format::kCsv;
  std::vector<std::string> tables;  // for rows one, unless there is `query`; for SQL any number, and none is all
  Statement query;
  bool raw = false;            // CSV: no apostrophes before text
  bool bom = false;            // CSV: a byte order mark, without which Excel does not read UTF-8
  char separator = ',';        // CSV
  char decimal = '.';          // CSV
  std::uint64_t rows_max = 0;  // `rows` of the user; 0: no limit
};
// Reads `format`, `table`, `separator`, `decimal`, `raw` and `bom`. `query`: may be empty. kArgument names the option.
base::Result<ExportOptions> export_options(const Named& named, Statement query);

// Returns the number of rows. kArgument: a value that the format cannot hold, with its row and column. kNotFound, kSql, kTimeout,
// kTooLarge, and the errors of `take`. After an error the text is not whole.
base::Result<std::uint64_t> export_text(base::Connection db, const ExportOptions& options, const Supervisor& supervisor,
                                        const TakeText& take);
// For a copy as a SQLite file. kTooLarge: the tables of `db` together have more than `rows_max` rows; 0: no limit.
base::Status check_row_count(base::Connection db, std::uint64_t rows_max, const Supervisor& supervisor);

}  // namespace exec::transfer
