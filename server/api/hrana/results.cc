// See results.h.
#include "server/api/hrana/results.h"

#include <algorithm>

#include "exec/rows.h"

namespace http::hrana {
namespace {

std::string code_name(int code) {
  constexpr const char* kNames[] = {"OK",       "ERROR",    "INTERNAL",  "PERM",   "ABORT",   "BUSY",       "LOCKED",
                                    "NOMEM",    "READONLY", "INTERRUPT", "IOERR",  "CORRUPT", "NOTFOUND",   "FULL",
                                    "CANTOPEN", "PROTOCOL", "EMPTY",     "SCHEMA", "TOOBIG",  "CONSTRAINT", "MISMATCH",
                                    "MISUSE",   "NOLFS",    "AUTH",      "FORMAT", "RANGE",   "NOTADB"};
  const auto primary = static_cast<std::size_t>(code & 0xff);
  return std::string("SQLITE_") + (primary < std::size(kNames) ? kNames[primary] : "UNKNOWN");
}

void write_row(base::JsonWriter& out, const std::vector<exec::Cell>& cells) {
  out.begin_array();
  for (const exec::Cell& cell : cells) {
    if (cell.type == SQLITE_INTEGER)
      out.begin(R"({"type":"integer","value":)").text(std::to_string(cell.integer));
    else if (cell.type == SQLITE_FLOAT)
      out.begin(R"({"type":"float","value":)").real(cell.real);
    else if (cell.type == SQLITE_TEXT)
      out.begin(R"({"type":"text","value":)").text(cell.text);
    else if (cell.type == SQLITE_BLOB)
      out.begin(R"({"type":"blob","base64":)").base64(cell.text, base::JsonWriter::Padding::kWithout);
    else
      out.begin(R"({"type":"null")");
    out.end_object();
  }
  out.end_array();
}

void write_columns(base::JsonWriter& out, const std::vector<exec::Column>& columns) {
  out.key("cols").begin_array();
  for (const exec::Column& column : columns) {
    out.begin_object().key("name").text(column.name);
    out.key("decltype").text_or_null(column.type.empty() ? nullptr : column.type.c_str()).end_object();
  }
  out.end_array();
}

void write_numbers(base::JsonWriter& out, const exec::Done& done) {
  out.key("affected_row_count").number(done.rows_changed).key("last_insert_rowid");
  done.last_rowid == 0 ? out.null() : out.text(std::to_string(done.last_rowid));
}

// `changed_count`: of `out` before the statement. No error, so that the other rows of the table stay readable.
void write_warning(base::JsonWriter& out, std::size_t changed_count) {
  if (out.changed_count() != changed_count)
    out.key("warning").text("a text of this result is not valid UTF-8, and shows U+FFFD; select CAST(... AS BLOB)");
}

}  // namespace

std::string error_json(const base::Error& error, const std::string& code) {
  const int number = error.code == base::Code::kSql ? error.sqlite_code : base::code_info(error.code).sqlite;
  base::JsonText out;
  out.begin_object()
      .key("message")
      .text(base::to_string(error))
      .key("code")
      .text(code.empty() ? code_name(number) : code)
      .end_object();
  return out.take();
}

bool StatementResult::has_room_for(std::size_t more) {
  constexpr std::size_t kStep = std::size_t{1} << 20;
  if (!too_large_.empty()) return false;
  const std::size_t size = std::max(held_, out_.size() + more);
  const std::size_t steps = size / kStep - held_ / kStep;
  held_ = size;
  if (size > kResultsMax)
    too_large_ = "the rows of one request are limited to 32 MiB of JSON";
  else if (steps > 0 && !client_.hold(steps * kStep))
    too_large_ = "too many large answers are under way to keep these rows";
  if (!too_large_.empty()) out_.rewind(begin_);
  return too_large_.empty();
}

void StatementResult::columns(const std::vector<exec::Column>& columns) {
  write_columns(out_.begin_object(), columns);
  out_.key("rows").begin_array();
  has_columns_ = true;
  has_room_for(0);
}

bool StatementResult::row(const std::vector<exec::Cell>& cells) {
  if (rows_ == Rows::kNotWanted) return true;
  if (!has_room_for(exec::json_size_of(cells))) return false;
  write_row(out_, cells);
  return has_room_for(0);
}

void StatementResult::done(const exec::Done& done) {
  if (!too_large_.empty()) return;
  if (!has_columns_) out_.begin_object().key("cols").raw("[]").key("rows").begin_array();
  write_numbers(out_.end_array(), done);
  write_warning(out_, changed_count_);
  out_.key("query_duration_ms").real(static_cast<double>(done.time) / static_cast<double>(base::kMillisecond));
}

void StatementResult::failed(const std::string&) { out_.rewind(begin_); }

void StatementResult::end(base::Index index) {
  out_.key("replication_index").text(std::to_string(index.value)).end_object();
}

base::JsonWriter& CursorEntries::begin_entry(const char* type) { return output_.begin_object().key("type").text(type); }

void CursorEntries::columns(const std::vector<exec::Column>& columns) {
  begun_ = true;
  write_columns(begin_entry("step_begin").key("step").number(step_), columns);
  output_.end_object().end_line();
}

bool CursorEntries::row(const std::vector<exec::Cell>& cells) {
  if (rows_ == StatementResult::Rows::kNotWanted) return !output_.gone();
  write_row(begin_entry("row").key("row"), cells);
  return output_.end_object().end_line().wanted();
}

void CursorEntries::done(const exec::Done& done) {
  if (!begun_) columns({});
  write_numbers(begin_entry("step_end"), done);
  write_warning(output_, changed_count_);
  output_.end_object().end_line();
}

void CursorEntries::error(const base::Error& error) {
  begin_entry("step_error").key("step").number(step_).key("error").raw(error_json(error)).end_object().end_line();
}

}  // namespace http::hrana
