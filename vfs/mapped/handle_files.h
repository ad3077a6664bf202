// What a connection has open, as main or attached: which of its files are mapped paths, and which it may write.
// ext/functions/access.cc asks, on the thread of the connection.
#pragma once

#include "base/sqlite.h"

namespace vfs {

// A database in memory, or a temporary one, is no file.
struct HandleFiles {
  bool names_vfs = false;  // the URI of the main database says vfs=hiqlite
  bool has_mapped = false;
  // The main database is read-only; or all replicated databases are; or there is none of those, and all files are.
  bool read_only = false;
};

// It runs no SQL, and needs no node.
HandleFiles files_of_handle(sqlite3* db);

}  // namespace vfs
