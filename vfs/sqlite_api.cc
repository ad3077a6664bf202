// The only definition of `sqlite3_api`, the host's table of routines
// (base/sqlite.h). ext/loader/entry.cc sets it once, before any other use.
#include "base/sqlite.h"

SQLITE_EXTENSION_INIT1
