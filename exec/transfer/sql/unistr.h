// The SQL function unistr(), with which the sqlite3 shell writes control characters in a dump since 3.50.
#pragma once

#include "base/result.h"
#include "base/sqlite.h"

namespace exec::transfer {

// Defines it on this connection, unless SQLite has it.
base::Status define_unistr(sqlite3* db);

}  // namespace exec::transfer
