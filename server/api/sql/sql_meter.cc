// See sql_meter.h.
#include "server/api/sql/sql_meter.h"

#include "exec/rows.h"

namespace http {

bool SqlMeter::has_room_for(std::size_t more) {
  if (const base::Status room = output_.reserve(more); !room) over_ = room.error().message;
  return over_.empty();
}

void SqlMeter::exceed(const std::string& limit) {
  over_ = "an answer to user \"" + caller_.user().name + "\" may have " + limit;
}

void SqlMeter::check_bytes(std::size_t more) {
  const std::uint64_t most = caller_.limits().bytes;
  if (most != 0 && output_.size() + more >= most) exceed(std::to_string(most) + " bytes (`bytes`)");
}

void SqlMeter::columns(const std::vector<exec::Column>& columns) {
  if (!shows_rows_) return;
  check_bytes(0);  // many results without rows have many names
  if (has_room_for(0)) next_.columns(columns);
}

bool SqlMeter::row(const std::vector<exec::Cell>& cells) {
  if (!shows_rows_) return false;
  const UserLimits& limits = caller_.limits();
  if (limits.rows != 0 && rows_ >= limits.rows) exceed(std::to_string(limits.rows) + " rows (`rows`)");
  if (limits.bytes != 0) check_bytes(exec::json_size_of(cells));
  if (!over_.empty() || (output_.is_msgpack() && !has_room_for(exec::size_of(cells)))) return false;
  ++rows_;
  return next_.row(cells);
}

// Each of 100,000 statements may fail with a long message.
void SqlMeter::failed(const std::string& message) {
  constexpr std::size_t kShort = 100;
  if (!over_.empty()) return end_over();
  const bool fits = message.size() <= kShort || output_.reserve(message.size());
  next_.failed(fits ? message : std::string(base::whole_characters(message, kShort)) + "...");
}

void SqlMeter::end_over() {
  caller_.account().add_refused();
  next_.failed(over_ + (work_ == Work::kReads ? "; ask for less, with LIMIT"
                                              : "; the statement is committed, do not repeat it"));
  over_.clear();
}

}  // namespace http
