// ReturnedValues: what the statements of one request have returned, as far as later statements refer to it (exec::Reference).
// exec/statements.cc uses it, on the thread of the request.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"
#include "exec/request.h"

namespace exec {

class ReturnedValues {
 public:
  ReturnedValues() = default;
  explicit ReturnedValues(const std::vector<Statement>& statements);

  // Call it before each statement of the request, in order.
  void begin_statement() { ++begun_; }
  // The current statement returns this row. Only its first row counts.
  void note_row(sqlite3_stmt* row);
  // The current statement has failed, so its row does not count.
  void note_failure();
  // The value of each reference of the current statement; valid as long as this object. kArgument names the reference without one.
  [[nodiscard]] base::Result<std::vector<const Value*>> resolve(const Statement& current) const;

 private:
  struct Wanted {
    Value value;
    int matches = 0;  // columns of the row
  };
  struct FirstRow {
    std::map<Reference::Column, Wanted> wanted;  // names in lower case
    int column_count = 0;                        // 0: there is no row
    bool failed = false;
  };
  [[nodiscard]] base::Result<const Value*> find(const Reference& reference) const;

  std::map<std::size_t, FirstRow> rows_;  // by statement
  std::size_t begun_ = 0;                 // statements, with the current one
};

}  // namespace exec
