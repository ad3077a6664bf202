// See results.h.
#include "http/hrana/results.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "base/base64.h"
#include "exec/json.h"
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

void add_real(std::string& out, double number) {
  char text[32];
  // JSON has no infinity. Most parsers read this as one.
  if (!std::isfinite(number)) {
    out += number < 0 ? "-1e999" : "1e999";
    return;
  }
  out.append(text, std::to_chars(text, text + sizeof text, number).ptr);
}

void add_value(std::string& out, const exec::Cell& cell) {
  switch (cell.type) {
    case SQLITE_INTEGER:
      out += R"({"type":"integer","value":")" + std::to_string(cell.integer) + "\"}";
      return;
    case SQLITE_FLOAT:
      out += R"({"type":"float","value":)";
      add_real(out, cell.real);
      break;
    case SQLITE_TEXT:
      out += R"({"type":"text","value":)";
      exec::append_text(out, cell.text);
      break;
    case SQLITE_BLOB: {
      std::string encoded = base::base64(base::view_of(cell.text));
      while (!encoded.empty() && encoded.back() == '=') encoded.pop_back();
      out += R"({"type":"blob","base64":")" + encoded + "\"}";
      return;
    }
    default:
      out += R"({"type":"null"})";
      return;
  }
  out += '}';
}

void add_row(std::string& out, const std::vector<exec::Cell>& cells) {
  out += '[';
  for (const exec::Cell& cell : cells) {
    if (&cell != cells.data()) out += ',';
    add_value(out, cell);
  }
  out += ']';
}

void add_columns(std::string& out, const std::vector<exec::Column>& columns) {
  out += "\"cols\":[";
  for (const exec::Column& column : columns) {
    out += &column == columns.data() ? "{\"name\":" : ",{\"name\":";
    exec::append_text(out, column.name);
    out += ",\"decltype\":";
    if (column.type.empty())
      out += "null";
    else
      exec::append_text(out, column.type);
    out += '}';
  }
  out += ']';
}

std::string numbers(const exec::Done& done) {
  std::string out = "\"affected_row_count\":" + std::to_string(done.rows_changed) + ",\"last_insert_rowid\":";
  return out + (done.last_rowid == 0 ? "null" : "\"" + std::to_string(done.last_rowid) + "\"");
}

}  // namespace

std::string error_json(const base::Error& error) {
  const int code = error.code == base::Code::kSql ? error.sqlite_code : base::code_info(error.code).sqlite;
  std::string out = "{\"message\":";
  exec::append_text(out, base::to_string(error));
  return out + ",\"code\":\"" + code_name(code) + "\"}";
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
  if (!too_large_.empty()) out_.resize(begin_);
  return too_large_.empty();
}

void StatementResult::columns(const std::vector<exec::Column>& columns) {
  out_ += '{';
  add_columns(out_, columns);
  out_ += ",\"rows\":[";
  has_columns_ = true;
  has_room_for(0);
}

bool StatementResult::row(const std::vector<exec::Cell>& cells) {
  if (rows_ == Rows::kNotWanted) return true;
  if (!has_room_for(exec::json_size_of(cells))) return false;
  if (has_rows_) out_ += ',';
  has_rows_ = true;
  add_row(out_, cells);
  return has_room_for(0);
}

void StatementResult::done(const exec::Done& done) {
  if (!too_large_.empty()) return;
  if (!has_columns_) out_ += R"({"cols":[],"rows":[)";
  out_ += "]," + numbers(done) + ",\"query_duration_ms\":";
  add_real(out_, static_cast<double>(done.time) / static_cast<double>(base::kMillisecond));
}

void StatementResult::failed(const std::string&) { out_.resize(begin_); }

void StatementResult::end(base::Index index) {
  out_ += ",\"replication_index\":\"" + std::to_string(index.value) + "\"}";
}

void CursorEntries::columns(const std::vector<exec::Column>& columns) {
  begun_ = true;
  std::string line = R"({"type":"step_begin","step":)" + std::to_string(step_) + ",";
  add_columns(line, columns);
  output_.add(line + "}\n");
}

bool CursorEntries::row(const std::vector<exec::Cell>& cells) {
  if (rows_ == StatementResult::Rows::kNotWanted) return !output_.gone();
  output_.add(R"({"type":"row","row":[)");
  for (const exec::Cell& cell : cells) {
    if (&cell != cells.data()) output_.add(",");
    if (cell.type == SQLITE_TEXT) {
      output_.add(R"({"type":"text","value":)");
      output_.add_text(cell.text);
      output_.add("}");
    } else if (cell.type == SQLITE_BLOB) {
      output_.add(R"({"type":"blob","base64":)");
      output_.add_base64(cell.text, SqlOutput::Padding::kWithout);
      output_.add("}");
    } else {
      text_.clear();
      add_value(text_, cell);
      output_.add(text_);
    }
  }
  output_.add("]}\n");
  return output_.wanted();
}

void CursorEntries::done(const exec::Done& done) {
  if (!begun_) columns({});
  output_.add(R"({"type":"step_end",)" + numbers(done) + "}\n");
}

void CursorEntries::failed(const std::string&) {}

void CursorEntries::error(const base::Error& error) {
  output_.add(R"({"type":"step_error","step":)" + std::to_string(step_) + ",\"error\":" + error_json(error) + "}\n");
}

}  // namespace http::hrana
