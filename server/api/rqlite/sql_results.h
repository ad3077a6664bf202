// SqlResults: what statements did, as the JSON that rqlite's clients read: {"results":[...]}. MessagePack has the same shape, with values
// exactly as they are stored. It writes while the rows come. One thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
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
  // `sequence_number`: of a queued write; 0: none.
  void end(base::Index index, base::Micros time, std::uint64_t sequence_number = 0);

 private:
  void begin_rows(const std::vector<exec::Cell>* first);
  void add_json_value(const exec::Cell& cell, const exec::Column& column);
  void add_json_blob(std::string_view bytes, const exec::Column& column);
  void warn(const exec::Column& column, std::string_view what);
  void add_warning();
  void add_time(base::Micros time);

  SqlOutput& output_;
  base::TreeWriter& tree_;  // of output_, for what both formats have
  const SqlOptions& options_;
  std::vector<exec::Column> columns_;
  std::string warning_;        // the first of the current statement
  bool returns_rows_ = false;  // the current statement has columns
  bool has_rows_ = false;      // and at least one row
};

}  // namespace http
