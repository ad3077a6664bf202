// The open of a mapped path (vfs/mapped/mappings.h). It never hides a file that is there, and it leaves a placeholder.
//
// A new SQLite file takes its page size from the pragmas before its first write, but a replicated database gets it when it is created.
// So the open of a literal mapping does not create its database. Until somebody writes, SQLite sees a file of 0 bytes. At a later
// read lock the same sqlite3_file becomes an ordinary replicated one, and SQLite takes that for the work of another process
// (docs/internals/sqlite.md, "A file that is still empty"). SQL threads.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/sqlite.h"
#include "vfs/shim/connection_table.h"
#include "vfs/shim/names.h"

namespace vfs {

// The arguments of an xOpen of a main file in the directory of `node`.
struct Opening {
  sqlite3_vfs* lower;
  std::shared_ptr<BoundNode> node;  // shared: see BoundNode
  std::string name;                 // of the database
  OpenRequest request;
  const char* filename;  // SQLite keeps it until xClose
  int flags;
};

// In vfs/shim/open_file.cc; call them inside a NodeUse. open_managed() creates the database if the request allows it.
Presence look_up(BoundNode& node, const std::string& name, const OpenRequest& request);
base::Status create_if_missing(const Opening& opening);
base::Status open_managed(const Opening& opening, sqlite3_file* file, int* out_flags);

// For a request with `plain`, inside a NodeUse. Returns a SQLite code.
int open_mapped(const Opening& opening, sqlite3_file* file, int* out_flags);

// Under `hiqlite run --allow-reset`: if the mapped `path` is missing or empty, waits until the launcher has reset its database.
// Call it before the connection takes any lock.
void await_reset(const std::string& path);

// The state of a file that has no database yet.
struct EmptyFile {
  Opening opening;
  // The open has failed. It reports that through the automatic extension, the only way to give SQLite a text.
  std::optional<base::Error> refusal;
  sqlite3* db = nullptr;
  const void* busy_invoker = nullptr;
  sqlite3_int64 mmap_limit = 0;  // PRAGMA mmap_size
};
// Null: that database of `db` is no such file.
EmptyFile* empty_main_of(sqlite3* db, const char* schema = "main");
// Whether this thread reads such a file whose -wal would be `path`. SQLite would delete a -wal that it found beside it.
bool hides_wal(const char* path);

// Between mapped_open.cc and empty_file.cc.
void open_empty(EmptyFile state, sqlite3_file* file);
// Opens the database, and puts its placeholder at the path.
base::Status open_with_placeholder(const Opening& opening, sqlite3_file* file, int* out_flags);

}  // namespace vfs
