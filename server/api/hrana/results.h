// What statements did, as the JSON that libSQL's clients read: results of statements, entries of a cursor, errors (docs/reference/http.md, "libSQL").
// They write while the rows come. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "exec/results.h"
#include "server/api/sql/sql_output.h"

namespace http::hrana {

// The rows of all requests of one pipeline together, in bytes of JSON. A cursor has no limit.
inline constexpr std::size_t kResultsMax = std::size_t{32} << 20;

// {"message":"...","code":"SQLITE_BUSY"}: without `code`, it is the name of SQLite's primary code, as in libSQL.
std::string error_json(const base::Error& error, const std::string& code = "");

// {"cols":[...],"rows":[...],"affected_row_count":1,"last_insert_rowid":"7", ...} at the end of `out`.
class StatementResult final : public exec::ResultSink {
 public:
  enum class Rows : std::uint8_t { kWanted, kNotWanted };
  // `out` and `client` must outlive this object.
  StatementResult(base::JsonText& out, Rows rows, const Answer& client)
      : out_(out),
        client_(client),
        begin_(out.size()),
        changed_count_(out.changed_count()),
        held_(out.size()),
        rows_(rows) {}

  void columns(const std::vector<exec::Column>& columns) override;
  // False: too_large(). What this statement wrote is gone then.
  bool row(const std::vector<exec::Cell>& cells) override;
  void done(const exec::Done& done) override;
  // Takes everything back; the caller writes the error.
  void failed(const std::string& message) override;
  // After done(). `index`: of the log, that the result shows.
  void end(base::Index index);
  // Why there is no room for the result; "": there is.
  [[nodiscard]] const std::string& too_large() const { return too_large_; }

 private:
  bool has_room_for(std::size_t more);

  base::JsonText& out_;
  const Answer& client_;
  const std::size_t begin_;
  const std::size_t changed_count_;  // of `out_` at the beginning
  std::size_t held_;                 // the size of `out_` that client_ knows of
  const Rows rows_;
  bool has_columns_ = false;
  std::string too_large_;
};

// One line for each entry: {"type":"step_begin",...}, {"type":"row",...}, {"type":"step_end",...}.
class CursorEntries final : public exec::ResultSink {
 public:
  // `output` must outlive this object.
  CursorEntries(SqlOutput& output, std::size_t step, StatementResult::Rows rows)
      : output_(output), step_(step), changed_count_(output.changed_count()), rows_(rows) {}

  void columns(const std::vector<exec::Column>& columns) override;
  // May wait for the client. False: it has gone.
  bool row(const std::vector<exec::Cell>& cells) override;
  void done(const exec::Done& done) override;
  // Nothing: the caller calls error().
  void error(const base::Error& error);

 private:
  base::JsonWriter& begin_entry(const char* type);

  SqlOutput& output_;
  const std::size_t step_;
  const std::size_t changed_count_;  // of `output_` at the beginning
  const StatementResult::Rows rows_;
  bool begun_ = false;
};

}  // namespace http::hrana
