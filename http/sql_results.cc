// See sql_results.h. A result is one of
//   {"last_insert_id":1,"rows_affected":1,"time":0.1}   numbers that are 0 are left out; with `associative` it has "rows":null
//   {"columns":["id"],"types":["integer"],"values":[[1],[2]],"time":0.1}   without rows it has no "values"
//   {"types":{"id":"integer"},"rows":[{"id":1},{"id":2}],"time":0.1}       associative
//   {"error":"..."}   also behind rows that came before the error
#include "http/sql_results.h"

#include <charconv>
#include <cmath>

#include "exec/json.h"
#include "http/sql_time.h"

namespace http {
namespace {

using exec::append_text;

void append_real(std::string& out, double number) {
  char text[32];
  const auto end = std::to_chars(text, text + sizeof text, number);
  if (std::isfinite(number))
    out.append(text, end.ptr);
  else
    out += "null";  // JSON has no infinity
}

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
  output_.add("{\"results\":[");
}

void SqlResults::next() {
  if (!first_) output_.add(",");
  first_ = false;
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
  next();
  std::string types;
  std::string names;
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const std::string& type = columns_[i].type;
    if (i > 0) types += ',';
    if (i > 0) names += ',';
    append_text(names, columns_[i].name);
    if (options_.associative) {
      append_text(types, columns_[i].name);
      types += ':';
    }
    append_text(types, type.empty() && first != nullptr ? type_of((*first)[i]) : type);
  }
  if (options_.associative)
    output_.add("{\"types\":{" + types + "},\"rows\":[");
  else
    output_.add("{\"columns\":[" + names + "],\"types\":[" + types + "]" + (first != nullptr ? ",\"values\":[" : ""));
}

bool SqlResults::row(const std::vector<exec::Cell>& cells) {
  if (!has_rows_) begin_rows(&cells);
  if (has_rows_) output_.add(",");
  has_rows_ = true;
  output_.add(options_.associative ? "{" : "[");
  for (std::size_t i = 0; i < cells.size(); ++i) {
    if (i > 0) output_.add(",");
    if (options_.associative) {
      output_.add_text(columns_[i].name);
      output_.add(":");
    }
    add_value(cells[i], columns_[i]);
  }
  output_.add(options_.associative ? "}" : "]");
  return output_.wanted();
}

void SqlResults::add_value(const exec::Cell& cell, const exec::Column& column) {
  switch (cell.type) {
    case SQLITE_INTEGER:
      if (column.type == "boolean") {
        output_.add(cell.integer > 0 ? "true" : "false");
      } else if (const std::string time = is_time(column.type) ? as_time(cell.integer) : ""; !time.empty()) {
        output_.add_text(time);
      } else {
        output_.add(std::to_string(cell.integer));
      }
      return;
    case SQLITE_FLOAT: {
      std::string number;
      append_real(number, cell.real);
      return output_.add(number);
    }
    case SQLITE_TEXT: {
      const std::string time = is_time(column.type) ? as_time(cell.text) : "";
      return output_.add_text(time.empty() ? cell.text : std::string_view(time));
    }
    case SQLITE_BLOB:
      return is_text(column.type) ? output_.add_text(cell.text) : add_blob(cell.text);
    default:
      output_.add("null");
  }
}

void SqlResults::add_blob(std::string_view bytes) {
  if (!options_.blob_array) return output_.add_base64(bytes, SqlOutput::Padding::kWith);
  output_.add("[");
  for (std::size_t i = 0; i < bytes.size() && output_.wanted(); ++i) {
    if (i > 0) output_.add(",");
    output_.add(std::to_string(static_cast<unsigned char>(bytes[i])));
  }
  output_.add("]");
}

void SqlResults::add_time(base::Micros time) {
  if (!options_.timings) return;
  std::string text = ",\"time\":";
  append_real(text, static_cast<double>(time > 0 ? time : 1) / static_cast<double>(base::kSecond));
  output_.add(text);
}

void SqlResults::done(const exec::Done& done) {
  if (returns_rows_) {
    if (!has_rows_) begin_rows(nullptr);
    if (has_rows_ || options_.associative) output_.add("]");
    add_time(done.time);
    output_.add("}");
    returns_rows_ = false;
    return;
  }
  next();
  std::string text;
  if (done.last_rowid != 0) text += ",\"last_insert_id\":" + std::to_string(done.last_rowid);
  if (done.rows_changed != 0) text += ",\"rows_affected\":" + std::to_string(done.rows_changed);
  if (options_.associative) text += ",\"rows\":null";
  if (options_.timings) {
    text += ",\"time\":";
    append_real(text, static_cast<double>(done.time > 0 ? done.time : 1) / static_cast<double>(base::kSecond));
  }
  output_.add("{" + (text.empty() ? text : text.substr(1)) + "}");
}

void SqlResults::failed(const std::string& message) {
  std::string text;
  append_text(text, message);
  if (returns_rows_ && has_rows_) {
    output_.add("],\"error\":" + text + "}");
  } else {
    next();
    output_.add("{\"error\":" + text + "}");
  }
  returns_rows_ = false;
}

void SqlResults::end(base::Index index, base::Micros time) {
  output_.add("]");
  add_time(time);
  if (options_.raft_index) output_.add(",\"raft_index\":" + std::to_string(index.value));
  output_.add("}");
  output_.end();
}

}  // namespace http
