// Whether the host has interrupted a connection. For functions that wait.
#pragma once

#include "base/sqlite.h"

namespace vfs {

// sqlite3_interrupt() was called, and the statement that runs has to end. Always false before SQLite 3.41, which does not tell extensions.
bool was_interrupted(sqlite3* db);

}  // namespace vfs
