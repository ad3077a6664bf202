// Writes a database as SQL text that gives the same database in the sqlite3 shell and in an import. It has the form of `.dump`, and also keeps
// rowids, every bit of each value, user_version and application_id. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "exec/transfer/output.h"
#include "exec/transfer/sqlite_file.h"

namespace exec::transfer {

// The sqlite3 shell knows a dump by it.
inline constexpr std::string_view kDumpBeginning = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n";

// `tables`: tables and views, with their indexes and triggers; none: everything. kNotFound: one of them is not there. Errors of both others.
// Returns the number of rows. kTooLarge: there are more than `rows_max`; 0: no limit.
base::Result<std::uint64_t> write_dump(SqliteFile& file, const std::vector<std::string>& tables, const TakeText& take,
                                       std::uint64_t rows_max = 0);

}  // namespace exec::transfer
