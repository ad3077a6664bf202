// What a compiled statement returns, as exec/results.h has it: its columns, and its current row. On the thread of the statement.
#pragma once

#include <vector>

#include "base/sqlite.h"
#include "exec/request.h"
#include "exec/results.h"

namespace exec {

// A SQLite that was built without SQLITE_ENABLE_COLUMN_METADATA knows no tables of columns: its names are always plain.
std::vector<Column> columns_of(sqlite3_stmt* statement, ColumnNames names);
// The cells point into the statement: valid until its next step.
void read_row(sqlite3_stmt* statement, std::vector<Cell>& cells);

// kTooLarge: the names and types of its columns have more than 1 MiB. A short statement can repeat a long name thousands of times.
base::Status check_columns(sqlite3_stmt* statement);
// Bytes of its texts and blobs.
std::size_t size_of(const std::vector<Cell>& cells);
// What they take as JSON at least. To be asked before the JSON is made: one value can become a gigabyte.
std::size_t json_size_of(const std::vector<Cell>& cells);
// The last error of `db`, as kSql. A long message is cut: SQLite quotes whole values.
base::Error error_of(sqlite3* db);

}  // namespace exec
