// See sql_results.h. A result is one of
//   {"last_insert_id":1,"rows_affected":1,"time":0.1}   numbers that are 0 are left out; with `associative` it has "rows":null
//   {"columns":["id"],"types":["integer"],"values":[[1],[2]],"time":0.1}   without rows it has no "values"
//   {"types":{"id":"integer"},"rows":[{"id":1},{"id":2}],"time":0.1}       associative
//   {"error":"..."}   also behind rows that came before the error
// Behind its rows, a result has "warning" if JSON could not show one of its values as it is.
#include "server/api/rqlite/sql_results.h"

#include "base/sqlite.h"
#include "base/text/ascii.h"
#include "base/text/repeated_keys.h"
#include "base/text/utf8.h"
#include "server/api/rqlite/sql_time.h"

namespace http {
namespace {

constexpr char kUseMsgpack[] = "send `Accept: application/msgpack`";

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

// A blob in such a column is shown as text, if it is UTF-8.
bool is_text(const std::string& type) {
  for (const std::string_view prefix :
       {"text", "json", "varchar", "varying character", "nchar", "native character", "nvarchar", "clob"})
    if (std::string_view(type).starts_with(prefix)) return true;
  return false;
}

void add_exact_value(base::TreeWriter& out, const exec::Cell& cell) {
  if (cell.type == SQLITE_INTEGER) out.integer(cell.integer);
  if (cell.type == SQLITE_FLOAT) out.real(cell.real);
  if (cell.type == SQLITE_TEXT) out.text(cell.text);
  if (cell.type == SQLITE_BLOB) out.blob(cell.text);
  if (cell.type == SQLITE_NULL) out.null();
}

void number_repeated_names(std::vector<exec::Column>& columns) {
  std::vector<std::string_view> names;
  names.reserve(columns.size());
  for (const exec::Column& column : columns) names.emplace_back(column.name);
  const std::vector<std::string> suffixes = base::key_suffixes(names, base::PlainKey::kLast);
  for (std::size_t i = 0; i < suffixes.size(); ++i) columns[i].name += suffixes[i];
}

}  // namespace

SqlResults::SqlResults(SqlOutput& output, const SqlOptions& options)
    : output_(output), tree_(output.tree()), options_(options) {
  tree_.begin_object().key("results").begin_array();
}

void SqlResults::columns(const std::vector<exec::Column>& columns) {
  columns_ = columns;
  if (options_.associative) number_repeated_names(columns_);
  for (exec::Column& column : columns_) column.type = base::lower_case(std::move(column.type));
  returns_rows_ = true;
  has_rows_ = false;
}

void SqlResults::begin_rows(const std::vector<exec::Cell>* first) {
  const bool associative = options_.associative;
  const std::size_t changed = tree_.changed_count();
  tree_.begin_object();
  if (!associative) {
    tree_.key("columns").begin_array();
    for (const exec::Column& column : columns_) tree_.text(column.name);
    tree_.end_array();
  }
  tree_.key("types");
  associative ? tree_.begin_object() : tree_.begin_array();
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const std::string& type = columns_[i].type;
    if (associative) tree_.key(columns_[i].name);
    tree_.text(type.empty() && first != nullptr ? type_of((*first)[i]) : type);
  }
  associative ? tree_.end_object() : tree_.end_array();
  if (associative || first != nullptr) tree_.key(associative ? "rows" : "values").begin_array();
  if (tree_.changed_count() != changed)
    warning_ = std::string("the name or type of a column is not valid UTF-8, and shows U+FFFD; ") + kUseMsgpack;
}

bool SqlResults::row(const std::vector<exec::Cell>& cells) {
  if (!has_rows_) begin_rows(&cells);
  has_rows_ = true;
  options_.associative ? tree_.begin_object() : tree_.begin_array();
  for (std::size_t i = 0; i < cells.size(); ++i) {
    if (options_.associative) tree_.key(columns_[i].name);
    output_.is_msgpack() ? add_exact_value(tree_, cells[i]) : add_json_value(cells[i], columns_[i]);
  }
  options_.associative ? tree_.end_object() : tree_.end_array();
  return output_.wanted();
}

// With the conversions of rqlite.
void SqlResults::add_json_value(const exec::Cell& cell, const exec::Column& column) {
  if (cell.type == SQLITE_INTEGER && column.type == "boolean") {
    output_.boolean(cell.integer > 0);
  } else if (cell.type == SQLITE_INTEGER) {
    const std::string time = is_time(column.type) ? as_time(cell.integer) : "";
    time.empty() ? output_.number(cell.integer) : output_.text(time);
  } else if (cell.type == SQLITE_FLOAT) {
    output_.real(cell.real);
  } else if (cell.type == SQLITE_TEXT) {
    const std::string time = is_time(column.type) ? as_time(cell.text) : "";
    const std::size_t changed = output_.changed_count();
    output_.text(time.empty() ? cell.text : std::string_view(time));
    if (output_.changed_count() != changed)
      warn(column, "text that is not valid UTF-8, and shows U+FFFD; select CAST(... AS BLOB)");
  } else if (cell.type == SQLITE_BLOB) {
    add_json_blob(cell.text, column);
  } else {
    output_.null();
  }
}

void SqlResults::add_json_blob(std::string_view bytes, const exec::Column& column) {
  if (options_.blob_array) {
    output_.begin_array();
    for (std::size_t i = 0; i < bytes.size() && output_.wanted(); ++i)
      output_.number(static_cast<unsigned char>(bytes[i]));
    output_.end_array();
  } else if (!is_text(column.type)) {
    output_.base64(bytes);
  } else if (base::is_utf8(bytes)) {
    output_.text(bytes);
  } else {
    output_.base64(bytes);
    warn(column, "a blob that is not valid UTF-8, and shows it as base64; add `blob_array`");
  }
}

void SqlResults::warn(const exec::Column& column, std::string_view what) {
  if (warning_.empty()) warning_ = "column \"" + column.name + "\" has " + std::string(what) + ", or " + kUseMsgpack;
}

void SqlResults::add_warning() {
  if (!warning_.empty()) tree_.key("warning").text(warning_);
  warning_.clear();
}

void SqlResults::add_time(base::Micros time) {
  if (options_.timings)
    tree_.key("time").real(static_cast<double>(time > 0 ? time : 1) / static_cast<double>(base::kSecond));
}

void SqlResults::done(const exec::Done& done) {
  if (returns_rows_) {
    if (!has_rows_) begin_rows(nullptr);
    if (has_rows_ || options_.associative) tree_.end_array();
  } else {
    tree_.begin_object();
    if (done.last_rowid != 0) tree_.key("last_insert_id").number(done.last_rowid);
    if (done.rows_changed != 0) tree_.key("rows_affected").number(done.rows_changed);
    if (options_.associative) tree_.key("rows").null();
  }
  add_warning();
  add_time(done.time);
  tree_.end_object();
  returns_rows_ = false;
}

void SqlResults::failed(const std::string& message) {
  if (returns_rows_ && has_rows_)
    tree_.end_array();
  else
    tree_.begin_object();
  add_warning();
  tree_.key("error").text(message).end_object();
  returns_rows_ = false;
}

void SqlResults::end(base::Index index, base::Micros time, std::uint64_t sequence_number) {
  tree_.end_array();
  if (!options_.warnings.empty()) {
    tree_.key("warnings").begin_array();
    for (const std::string& warning : options_.warnings) tree_.text(warning);
    tree_.end_array();
  }
  add_time(time);
  if (options_.raft_index) tree_.key("raft_index").number(index.value);
  if (sequence_number != 0) tree_.key("sequence_number").number(sequence_number);
  tree_.end_object();
  output_.end();
}

}  // namespace http
