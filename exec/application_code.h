// ApplicationCode: lets SQLite check a file without the functions and collations of the file's application.
// An application may add its own, and may replace built-in ones such as lower() and NOCASE. The file does not tell.
// So a value that depends on one proves nothing here. A function from the key `extensions` counts as the application's.
// For exec/damage.h, on the thread of the connection.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "base/sqlite_handle.h"

namespace exec {

class ApplicationCode {
 public:
  // From now on `db` has a stub for each missing collation.
  explicit ApplicationCode(sqlite3* db);
  // Removes the stubs of functions. Finalize all statements first.
  ~ApplicationCode();
  ApplicationCode(const ApplicationCode&) = delete;
  ApplicationCode& operator=(const ApplicationCode&) = delete;

  // As base::compile(), with a stub for each missing function.
  base::Compiled compile(const std::string& sql);
  // Whether a sound file can give this row of PRAGMA integrity_check.
  bool explains(std::string_view finding);

 private:
  using Names = std::set<std::string, std::less<>>;

  void read_schema();
  [[nodiscard]] bool is_used_in(std::string_view definition) const;

  sqlite3* const db_;
  Names stubs_;  // functions, in lower case
  bool has_read_schema_ = false;
  Names words_;            // of SQL that may run the application's code, in lower case
  Names indexes_;          // whose keys or order depend on that code
  Names partial_indexes_;  // whose number of entries may depend on it too
  Names tables_;           // whose order depends on it
  Names columns_;          // "table.column", computed by it at each read
};

}  // namespace exec
