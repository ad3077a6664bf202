// SqliteFields: four fields of SQLite's own objects, for which it has no call (docs/internals/sqlite.md, "Private fields").
//
//   of a statement    its result code and its error text, which no VFS method can change during a rollback
//   of a connection   the tables of the functions and of the collations that were added to it
//
// No offset is assumed. Once per process, a connection in memory shows where the fields are, and then tests each use of them.
// Call the methods on the thread that is inside the connection.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/sqlite.h"

namespace vfs {

class SqliteFields {
 public:
  // Null: this SQLite has failed the test. Any thread.
  static const SqliteFields* of_host();

  // What a running statement is about to return, if that is an error. Otherwise SQLITE_OK.
  [[nodiscard]] int result_of(sqlite3_stmt* statement) const;
  // For a statement that is ending its transaction: it returns `code`, with SQLite's text for that code. `code` is not plain SQLITE_BUSY,
  // which would leave the statement running.
  void set_result(sqlite3_stmt* statement, int code) const;

  // SQLite never removes a name. So the names are the same while their count is.
  [[nodiscard]] std::size_t function_count(sqlite3* db) const;
  // The functions that are not built in, or that replace a built-in function. The texts live as long as the connection.
  [[nodiscard]] std::vector<std::string_view> added_functions(sqlite3* db) const;
  // The same for collations.
  [[nodiscard]] std::vector<std::string_view> added_collations(sqlite3* db) const;
  // In autocommit mode. A look at the temporary schema, as many ORMs take, creates none.
  static bool may_have_temporary_objects(sqlite3* db);

 private:
  bool find_result(sqlite3* db);
  bool find_functions(sqlite3* db);
  bool find_collations(sqlite3* db);
  [[nodiscard]] bool replaces_result_of(sqlite3* db, const char* sql) const;

  // Offsets in bytes.
  std::size_t code_ = 0;
  std::size_t text_ = 0;
  std::size_t functions_ = 0;
  std::size_t collations_ = 0;
  std::vector<const void*> built_in_comparisons_;
};

}  // namespace vfs
