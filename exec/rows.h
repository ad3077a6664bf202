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

}  // namespace exec
