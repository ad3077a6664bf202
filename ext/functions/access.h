// Which connections may use the hql_* functions and tables (docs/operations/security.md, "SQL injection").
//
// A program that knows only SQLite trusts a read-only connection with the SQL of its users. So a connection is *guarded* if its
// process runs under `hiqlite run`, or if it has a mapped path open, unless its own URI says vfs=hiqlite. While a guarded connection
// is read-only, it may use only the few functions that access.cc lists. Any thread.
#pragma once

#include <span>

#include "base/result.h"
#include "base/sqlite.h"

namespace ext {

// Facts about the process. None is ever taken back.
void note_launched();           // it runs under `hiqlite run`
void note_own_load();           // the program itself has loaded the extension
void note_mappings();           // it may have mapped paths
void withhold_functions();      // --no-functions, or sql_functions = false
void allow_reader_functions();  // --reader-functions, or its variable

// Whether a connection that is being opened gets the functions and tables.
bool gets_functions(sqlite3* db);

// Before each call of a function, and each scan of a table. The answer is never kept: ATTACH and PRAGMA query_only change it.
// Errors: kRefused; those of reading that pragma, or the schema.
base::Status check_access(sqlite3* db, const char* name, std::span<sqlite3_value* const> arguments = {});

}  // namespace ext
