// instr(), replace() and the trim() family for connections that run SQL of clients. SQLite's own take a time that grows with the product of the
// lengths of their arguments, hours for some megabytes, and nothing can interrupt them. These have the same results. The first two take a
// time that grows with the sum, the others can be interrupted.
#pragma once

#include "base/sqlite.h"

namespace exec {

// Replaces them on `db`. `stop` is as for sqlite3_progress_handler(): when it returns other than 0, the statement ends as interrupted. It is asked
// only while a statement runs on `db`, and so must be callable until there are no more.
void replace_text_functions(sqlite3* db, int (*stop)(void*), void* context);

}  // namespace exec
