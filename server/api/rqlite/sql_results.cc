// See sql_results.h. A result is one of
//   {"last_insert_id":1,"rows_affected":1,"time":0.1}   numbers that are 0 are left out; with `associative` it has "rows":null
//   {"columns":["id"],"types":["integer"],"values":[[1],[2]],"time":0.1}   without rows it has no "values"
//   {"types":{"id":"integer"},"rows":[{"id":1},{"id":2}],"time":0.1}       associative
//   {"error":"..."}   also behind rows that came before the error
#include "server/api/rqlite/sql_results.h"

#include "base/sqlite.h"
#include "server/api/rqlite/sql_time.h"

namespace http {
namespace {

// The type of an expression is that of its value in the first row.
std::string type_of(const exec::Cell& cell) {
  switch (cell.type) {
    case SQLITE_INTEGER:
      return "integer";
    case SQLITE_FLOAT:
      return "real";
    case SQLITE_TEXT:
      return "text";
    case SQLITE_BLOB:
      return "blob";
    default:
      return "";
  }
}

bool is_time(const std::string& type) { return type == "datetime" || type == "timestamp" || type == "date"; }

// A blob in such a column is shown as text.
bool is_text(const std::string& type) {
  for (const std::string_view prefix :
       {"text", "json", "varchar", "varying character", "nchar", "native character", "nvarchar", "clob"})
    if (std::string_view(type).starts_with(prefix)) return true;
  return false;
}

}  // namespace

SqlResults::SqlResults(SqlOutput& output, const SqlOptions& options) : output_(output), options_(options) {
  output_.begin_object().key("results").begin_array();
}

void SqlResults::columns(const std::vector<exec::Column>& columns) {
  columns_ = columns;
  for (exec::Column& column : columns_)
    for (char& letter : column.type)
      if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  returns_rows_ = true;
  has_rows_ = false;
}

void SqlResults::begin_rows(const std::vector<exec::Cell>* first) {
  const bool associative = options_.associative;
  output_.begin_object();
  if (!associative) {
    output_.key("columns").begin_array();
    for (const exec::Column& column : columns_) output_.text(column.name);
    output_.end_array();
  }
  output_.key("types");
  associative ? output_.begin_object() : output_.begin_array();
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const std::string& type = columns_[i].type;
    if (associative) output_.key(columns_[i].name);
    output_.text(type.empty() && first != nullptr ? type_of((*first)[i]) : type);
  }
  associative ? output_.end_object() : output_.end_array();
  if (associative || first != nullptr) output_.key(associative ? "rows" : "values").begin_array();
}

bool SqlResults::row(const std::vector<exec::Cell>& cells) {
  if (!has_rows_) begin_rows(&cells);
  has_rows_ = true;
  options_.associative ? output_.begin_object() : output_.begin_array();
  for (std::size_t i = 0; i < cells.size(); ++i) {
    if (options_.associative) output_.key(columns_[i].name);
    add_value(cells[i], columns_[i]);
  }
  options_.associative ? output_.end_object() : output_.end_array();
  return output_.wanted();
}

void SqlResults::add_value(const exec::Cell& cell, const exec::Column& column) {
  if (cell.type == SQLITE_INTEGER && column.type == "boolean") {
    output_.boolean(cell.integer > 0);
  } else if (cell.type == SQLITE_INTEGER) {
    const std::string time = is_time(column.type) ? as_time(cell.integer) : "";
    time.empty() ? output_.number(cell.integer) : output_.text(time);
  } else if (cell.type == SQLITE_FLOAT) {
    output_.real(cell.real);
  } else if (cell.type == SQLITE_TEXT) {
    const std::string time = is_time(column.type) ? as_time(cell.text) : "";
    output_.text(time.empty() ? cell.text : std::string_view(time));
  } else if (cell.type != SQLITE_BLOB) {
    output_.null();
  } else if (is_text(column.type)) {
    output_.text(cell.text);
  } else if (!options_.blob_array) {
    output_.base64(cell.text);
  } else {
    output_.begin_array();
    for (std::size_t i = 0; i < cell.text.size() && output_.wanted(); ++i)
      output_.number(static_cast<unsigned char>(cell.text[i]));
    output_.end_array();
  }
}

void SqlResults::add_time(base::Micros time) {
  if (options_.timings)
    output_.key("time").real(static_cast<double>(time > 0 ? time : 1) / static_cast<double>(base::kSecond));
}

void SqlResults::done(const exec::Done& done) {
  if (returns_rows_) {
    if (!has_rows_) begin_rows(nullptr);
    if (has_rows_ || options_.associative) output_.end_array();
  } else {
    output_.begin_object();
    if (done.last_rowid != 0) output_.key("last_insert_id").number(done.last_rowid);
    if (done.rows_changed != 0) output_.key("rows_affected").number(done.rows_changed);
    if (options_.associative) output_.key("rows").null();
  }
  add_time(done.time);
  output_.end_object();
  returns_rows_ = false;
}

void SqlResults::failed(const std::string& message) {
  if (returns_rows_ && has_rows_)
    output_.end_array();
  else
    output_.begin_object();
  output_.key("error").text(message).end_object();
  returns_rows_ = false;
}

void SqlResults::end(base::Index index, base::Micros time) {
  output_.end_array();
  add_time(time);
  if (options_.raft_index) output_.key("raft_index").number(index.value);
  output_.end_object();
  output_.end();
}

}  // namespace http
