// See rows.h.
#include "exec/rows.h"

#include <algorithm>
#include <cstring>

#include "exec/json.h"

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

base::Status check_columns(sqlite3_stmt* statement) {
  constexpr std::size_t kNamesMax = std::size_t{1} << 20;
  std::size_t size = 0;
  for (int i = sqlite3_column_count(statement) - 1; i >= 0; --i)
    for (const char* const text : {sqlite3_column_name(statement, i), sqlite3_column_decltype(statement, i)})
      size += text != nullptr ? std::strlen(text) : 0;
  if (size <= kNamesMax) return {};
  return base::make_error(base::Code::kTooLarge,
                          "the names of the columns have more than 1 MiB; give them short ones with AS");
}

std::size_t size_of(const std::vector<Cell>& cells) {
  std::size_t size = 0;
  for (const Cell& cell : cells) size += cell.text.size();
  return size;
}

std::size_t json_size_of(const std::vector<Cell>& cells) {
  constexpr std::size_t kSmall = std::size_t{64} << 10;  // not worth a look
  constexpr std::size_t kEscapeMore = sizeof "u0000" - 1;
  const auto escaped = [](unsigned char letter) {
    return letter < 0x20 && (letter < '\b' || letter > '\r' || letter == '\v');
  };
  std::size_t size = size_of(cells);
  if (size <= kSmall) return size;
  for (const Cell& cell : cells)
    if (cell.type == SQLITE_TEXT)
      size += kEscapeMore * static_cast<std::size_t>(std::count_if(cell.text.begin(), cell.text.end(), escaped));
  return size;
}

base::Error error_of(sqlite3* db) {
  constexpr std::size_t kMessageMax = 2000;
  const std::string_view message = sqlite3_errmsg(db);
  base::Error error = base::make_error(base::Code::kSql, std::string(whole_characters(message, kMessageMax)) +
                                                             (message.size() > kMessageMax ? "..." : ""));
  error.sqlite_code = sqlite3_extended_errcode(db);
  if ((error.sqlite_code & 0xff) == SQLITE_NOMEM)
    error.message += ": the statement needs more than the node can give it; not applied";
  return error;
}

}  // namespace exec
