// Values into and out of a compiled statement: its parameters, its columns, and its current row (exec/results.h).
// On the thread of the statement.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "base/sqlite.h"
#include "exec/request.h"
#include "exec/results.h"

namespace exec {

// Binds a parameter, 1 is the first. The value must live as long as it is bound. Returns the SQLite code.
int bind_value(sqlite3_stmt* statement, int position, const Value& value);
// A column of the row at hand, 0 is the first. Valid until the next step. Inline: it runs for every value of a result.
inline Cell cell_at(sqlite3_stmt* row, int column) {
  const int type = sqlite3_column_type(row, column);
  if (type == SQLITE_NULL) return {.type = type};
  if (type == SQLITE_INTEGER) return {.type = type, .integer = sqlite3_column_int64(row, column)};
  if (type == SQLITE_FLOAT) return {.type = type, .real = sqlite3_column_double(row, column)};
  const void* const data = type == SQLITE_TEXT ? sqlite3_column_text(row, column) : sqlite3_column_blob(row, column);
  const auto size = static_cast<std::size_t>(sqlite3_column_bytes(row, column));
  return {.type = type, .text = {static_cast<const char*>(data), data != nullptr ? size : 0}};
}
// The same as a copy.
Value value_at(sqlite3_stmt* row, int column);
// Binds all parameters, by place or by name; they must live as long as they are bound. kArgument: a value is missing.
base::Status bind_all(sqlite3_stmt* statement, const Statement& source);

// Gives the values of one text to its statements. Each takes the next values by place, and any by name.
class TextValues {
 public:
  // `source` must live as long as its values are bound. `referenced` has a value for each of its references.
  explicit TextValues(const Statement& source, std::vector<const Value*> referenced = {})
      : source_(source), referenced_(std::move(referenced)) {}
  // For each statement in turn. `rest`: the text behind it. kArgument: a value is missing, or the last statement leaves one by place over.
  base::Status bind(sqlite3_stmt* statement, std::string_view rest);

 private:
  [[nodiscard]] const Value& value_of(std::size_t parameter) const;
  base::Status bind_by_name(sqlite3_stmt* statement, std::size_t before) const;

  const Statement& source_;
  std::vector<const Value*> referenced_;
  std::size_t taken_ = 0;  // parameters of the earlier statements
};

// Null for an expression. With SQLITE_OMIT_DECLTYPE it is null for every column, and the first call logs a warning.
const char* declared_type_of(sqlite3_stmt* statement, int column);
// A SQLite that was built without SQLITE_ENABLE_COLUMN_METADATA knows no tables of columns: its names are always plain, with one warning.
std::vector<Column> columns_of(sqlite3_stmt* statement, ColumnNames names);
// The cells point into the statement: valid until its next step.
void read_row(sqlite3_stmt* statement, std::vector<Cell>& cells);

// Gives `sink` the columns and the rows of a statement. `run` steps it, and calls its argument on each row; that returns
// whether `sink` wants more. Returns what `run` returns.
template <class Run>
auto feed_rows(sqlite3_stmt* statement, ColumnNames names, ResultSink& sink, const Run& run) {
  // Not before the first step: SQLite compiles the statement again when the schema has changed, and `*` may mean more columns then.
  bool described = false;
  std::vector<Cell> cells;
  auto ran = run([&] {
    if (!std::exchange(described, true) && sqlite3_column_count(statement) > 0)
      sink.columns(columns_of(statement, names));
    read_row(statement, cells);
    return sink.row(cells);
  });
  if (ran && !described && sqlite3_column_count(statement) > 0) sink.columns(columns_of(statement, names));
  return ran;
}

// kTooLarge: the names and types of its columns have more than 1 MiB. A short statement can repeat a long name thousands of times.
base::Status check_columns(sqlite3_stmt* statement);
// Bytes of its texts and blobs.
std::size_t size_of(const std::vector<Cell>& cells);
// What they take as JSON at least. To be asked before the JSON is made: one value can become a gigabyte.
std::size_t json_size_of(const std::vector<Cell>& cells);
// The last error of `db`, as kSql. A long message is cut: SQLite quotes whole values.
base::Error error_of(sqlite3* db);

}  // namespace exec
