// Finds out how a table stores values that a file can spell in two ways: truth values, and lists such as 38,40. One thread.
#pragma once

#include <string>
#include <vector>

#include "base/sqlite_handle.h"
#include "exec/transfer/table.h"

namespace exec::transfer {

// Sets `habit` in the columns of Kind::kBoolean and Kind::kAny. It reads only the first and the last rows, because an
// import holds the write lock. If those have no value, DEFAULT and CHECK tell. Errors: those of SQLite.
base::Status read_habits(sqlite3* db, const std::string& table, std::vector<TableColumn>& columns);

}  // namespace exec::transfer
