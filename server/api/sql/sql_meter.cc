// See sql_meter.h.
#include "server/api/sql/sql_meter.h"

#include "exec/rows.h"

namespace http {

bool SqlMeter::row(const std::vector<exec::Cell>& cells) {
  if (!shows_rows_) return false;
  const UserLimits& limits = caller_.limits();
  if (limits.rows != 0 && rows_ >= limits.rows) over_ = std::to_string(limits.rows) + " rows (`rows`)";
  if (limits.bytes != 0 && output_.size() + exec::json_size_of(cells) >= limits.bytes)
    over_ = std::to_string(limits.bytes) + " bytes (`bytes`)";
  if (!over_.empty()) return false;
  ++rows_;
  return next_.row(cells);
}

void SqlMeter::end_over() {
  caller_.account().add_refused();
  next_.failed(
      "an answer to user \"" + caller_.user().name + "\" may have " + over_ +
      (work_ == Work::kReads ? "; ask for less, with LIMIT" : "; the statement is committed, do not repeat it"));
  over_.clear();
}

}  // namespace http
