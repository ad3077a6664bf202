// See rows.h.
#include "exec/rows.h"

#include <algorithm>
#include <atomic>
#include <cstring>

#include "base/log.h"
#include "base/text/json_writer.h"
#include "exec/sandbox/sql_outline.h"
#include "vfs/shim.h"

namespace exec {
namespace {

void warn_once(std::atomic<bool>& warned, const char* text) {
  if (!warned.exchange(true)) base::log_warn(text);
}

const char* table_name_of(sqlite3_stmt* statement, int column) {
  if (sqlite3_column_table_name != nullptr) return sqlite3_column_table_name(statement, column);
  static std::atomic<bool> warned{false};
  warn_once(warned,
            "qualify_columns has no effect on this node; build the SQLite of this process with "
            "SQLITE_ENABLE_COLUMN_METADATA");
  return nullptr;
}

}  // namespace

int bind_value(sqlite3_stmt* statement, int position, const Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return sqlite3_bind_int64(statement, position, *integer);
  if (const auto* real = std::get_if<double>(&value)) return sqlite3_bind_double(statement, position, *real);
  if (const auto* text = std::get_if<std::string>(&value))
    return sqlite3_bind_text64(statement, position, text->data(), text->size(), SQLITE_STATIC, SQLITE_UTF8);
  if (const auto* blob = std::get_if<Blob>(&value)) {
    // A null pointer would bind NULL.
    if (blob->bytes.empty()) return sqlite3_bind_blob64(statement, position, "", 0, SQLITE_STATIC);
    return sqlite3_bind_blob64(statement, position, blob->bytes.data(), blob->bytes.size(), SQLITE_STATIC);
  }
  return sqlite3_bind_null(statement, position);
}

Value value_at(sqlite3_stmt* row, int column) {
  const Cell cell = cell_at(row, column);
  if (cell.type == SQLITE_INTEGER) return cell.integer;
  if (cell.type == SQLITE_FLOAT) return cell.real;
  if (cell.type == SQLITE_TEXT) return std::string(cell.text);
  if (cell.type == SQLITE_BLOB) return Blob{base::copy_of(base::view_of(cell.text))};
  return {};
}

namespace {

// The place of a parameter that is written :name, @name, $name or ?name; 0: there is none.
int place_of(sqlite3_stmt* statement, const std::string& name) {
  for (const char sign : {':', '@', '$', '?'})
    if (const int place = sqlite3_bind_parameter_index(statement, (sign + name).c_str()); place > 0) return place;
  return sqlite3_bind_parameter_index(statement, name.c_str());
}

// `what` has `wanted` parameters.
base::Error wrong_count(const char* what, std::size_t wanted, std::size_t given) {
  return base::make_error(base::Code::kArgument, std::string(what) + " " + std::to_string(wanted) +
                                                     (wanted == 1 ? " parameter, " : " parameters, ") +
                                                     std::to_string(given) +
                                                     (given == 1 ? " value was given" : " values were given"));
}

}  // namespace

const Value& TextValues::value_of(std::size_t parameter) const {
  const std::vector<Reference>& references = source_.references;
  const auto found = std::partition_point(references.begin(), references.end(),
                                          [parameter](const Reference& each) { return each.parameter < parameter; });
  if (found == references.end() || found->parameter != parameter) return source_.params[parameter];
  return *referenced_[static_cast<std::size_t>(found - references.begin())];
}

// `before`: parameters of the earlier statements of the text.
base::Status TextValues::bind_by_name(sqlite3_stmt* statement, std::size_t before) const {
  const int wanted = sqlite3_bind_parameter_count(statement);
  std::vector<bool> bound(static_cast<std::size_t>(wanted) + 1);
  for (std::size_t i = 0; wanted > 0 && i < source_.params.size(); ++i) {
    const int place = source_.names[i].empty() ? static_cast<int>(i + 1) - static_cast<int>(before)
                                               : place_of(statement, source_.names[i]);
    if (place <= 0 || place > wanted) continue;  // one object may be for several statements
    bound[static_cast<std::size_t>(place)] = true;
    if (bind_value(statement, place, value_of(i)) != SQLITE_OK) return error_of(sqlite3_db_handle(statement));
  }
  for (std::size_t place = 1; place < bound.size(); ++place) {
    if (bound[place]) continue;
    const char* const name = sqlite3_bind_parameter_name(statement, static_cast<int>(place));
    return base::make_error(base::Code::kArgument, "no value was given for the parameter " +
                                                       (name != nullptr ? name : "?" + std::to_string(place)));
  }
  return {};
}

base::Status TextValues::bind(sqlite3_stmt* statement, std::string_view rest) {
  if (referenced_.size() != source_.references.size())
    return base::make_error(base::Code::kArgument,
                            "a reference to an earlier statement needs hql_txn(), /db/execute or /db/request");
  const std::size_t before = taken_;
  taken_ += static_cast<std::size_t>(sqlite3_bind_parameter_count(statement));
  if (!source_.names.empty()) return bind_by_name(statement, before);
  const std::size_t given = source_.params.size();
  const bool is_last = is_blank(rest);
  if (taken_ > given && !is_last) return wrong_count("the text has at least", taken_, given);
  if (taken_ != given && is_last) return wrong_count(before == 0 ? "the statement has" : "the text has", taken_, given);
  for (std::size_t i = before; i < taken_; ++i)
    if (bind_value(statement, static_cast<int>(i - before) + 1, value_of(i)) != SQLITE_OK)
      return error_of(sqlite3_db_handle(statement));
  return {};
}

base::Status bind_all(sqlite3_stmt* statement, const Statement& source) {
  return TextValues(source).bind(statement, "");
}

const char* declared_type_of(sqlite3_stmt* statement, int column) {
  if (sqlite3_column_decltype != nullptr) return sqlite3_column_decltype(statement, column);
  static std::atomic<bool> warned{false};
  warn_once(warned,
            "HTTP results of this node have no declared types; build the SQLite of this process without "
            "SQLITE_OMIT_DECLTYPE");
  return nullptr;
}

std::vector<Column> columns_of(sqlite3_stmt* statement, ColumnNames names) {
  const bool with_table = names == ColumnNames::kWithTable;
  std::vector<Column> columns;
  const int count = sqlite3_column_count(statement);
  columns.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) {
    const char* const name = sqlite3_column_name(statement, i);
    const char* const type = declared_type_of(statement, i);
    columns.push_back({name == nullptr ? "" : name, type == nullptr ? "" : type});
    const char* const table = with_table ? table_name_of(statement, i) : nullptr;
    if (table != nullptr) columns.back().name.insert(0, std::string(table) + ".");
  }
  return columns;
}

void read_row(sqlite3_stmt* statement, std::vector<Cell>& cells) {
  cells.resize(static_cast<std::size_t>(sqlite3_column_count(statement)));
  for (std::size_t i = 0; i < cells.size(); ++i) cells[i] = cell_at(statement, static_cast<int>(i));
}

base::Status check_columns(sqlite3_stmt* statement) {
  constexpr std::size_t kNamesMax = std::size_t{1} << 20;
  std::size_t size = 0;
  for (int i = sqlite3_column_count(statement) - 1; i >= 0; --i)
    for (const char* const text : {sqlite3_column_name(statement, i), declared_type_of(statement, i)})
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
  base::Error error = base::make_error(base::Code::kSql, std::string(base::whole_characters(message, kMessageMax)) +
                                                             (message.size() > kMessageMax ? "..." : ""));
  error.sqlite_code = sqlite3_extended_errcode(db);
  if (error.sqlite_code == SQLITE_BUSY) error.message += vfs::last_lock_holder();
  if ((error.sqlite_code & 0xff) == SQLITE_NOMEM)
    error.message += ": the statement needs more than the node can give it; not applied";
  return error;
}

}  // namespace exec
