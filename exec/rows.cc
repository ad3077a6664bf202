// See rows.h.
#include "exec/rows.h"

namespace exec {

std::vector<Column> columns_of(sqlite3_stmt* statement, ColumnNames names) {
  const bool with_table = names == ColumnNames::kWithTable && sqlite3_api->column_table_name != nullptr;
  std::vector<Column> columns;
  const int count = sqlite3_column_count(statement);
  columns.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) {
    const char* const name = sqlite3_column_name(statement, i);
    const char* const type = sqlite3_column_decltype(statement, i);
    columns.push_back({name == nullptr ? "" : name, type == nullptr ? "" : type});
    const char* const table = with_table ? sqlite3_column_table_name(statement, i) : nullptr;
    if (table != nullptr) columns.back().name.insert(0, std::string(table) + ".");
  }
  return columns;
}

void read_row(sqlite3_stmt* statement, std::vector<Cell>& cells) {
  cells.resize(static_cast<std::size_t>(sqlite3_column_count(statement)));
  for (std::size_t i = 0; i < cells.size(); ++i) {
    const int at = static_cast<int>(i);
    Cell& cell = cells[i];
    cell = {};
    cell.type = sqlite3_column_type(statement, at);
    if (cell.type == SQLITE_INTEGER) {
      cell.integer = sqlite3_column_int64(statement, at);
    } else if (cell.type == SQLITE_FLOAT) {
      cell.real = sqlite3_column_double(statement, at);
    } else if (cell.type != SQLITE_NULL) {
      const void* const data =
          cell.type == SQLITE_TEXT ? sqlite3_column_text(statement, at) : sqlite3_column_blob(statement, at);
      const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement, at));
      if (data != nullptr) cell.text = {static_cast<const char*>(data), size};
    }
  }
}

}  // namespace exec
