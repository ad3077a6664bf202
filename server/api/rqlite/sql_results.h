// SqlResults: what statements did, as the JSON that rqlite's clients read: {"results":[...]}. It writes while the rows come. One thread at a time.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "exec/results.h"
#include "server/api/sql/sql_options.h"
#include "server/api/sql/sql_output.h"

namespace http {

class SqlResults final : public exec::ResultSink {
 public:
  // Both must outlive this object.
  SqlResults(SqlOutput& output, const SqlOptions& options);

  void columns(const std::vector<exec::Column>& columns) override;
  bool row(const std::vector<exec::Cell>& cells) override;
  void done(const exec::Done& done) override;
  void failed(const std::string& message) override;
  // Ends the answer. `index`: of the log, shown when the client wants it; `time`: that all of it took.
  void end(base::Index index, base::Micros time);

 private:
  void begin_rows(const std::vector<exec::Cell>* first);
  void add_value(const exec::Cell& cell, const exec::Column& column);
  void add_time(base::Micros time);

  SqlOutput& output_;
  const SqlOptions& options_;
  std::vector<exec::Column> columns_;
  bool returns_rows_ = false;  // the current statement has columns
  bool has_rows_ = false;      // and at least one row
};

}  // namespace http
