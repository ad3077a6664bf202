// See output.h.
#include "exec/transfer/output.h"

#include <algorithm>

#include "exec/transfer/supervised.h"

namespace exec::transfer {

base::Result<Output> Output::of(sqlite3* db, const Supervisor& supervisor, const TakeText& take) {
  Output output(db, supervisor, take);
  HQL_ASSIGN(size, number_of(db, "PRAGMA page_size"));
  HQL_ASSIGN(count, number_of(db, "PRAGMA page_count"));
  output.page_size_ = static_cast<std::uint64_t>(size);
  output.page_count_ = static_cast<std::uint64_t>(count);
  return output;
}

base::Status Output::flush() {
  int read = 0;
  int unused = 0;
  sqlite3_db_status(db_, SQLITE_DBSTATUS_CACHE_MISS, &read, &unused, 0);
  if (supervisor_.progress)
    supervisor_.progress("exporting", std::min(static_cast<std::uint64_t>(read), page_count_) * page_size_,
                         page_count_ * page_size_);
  HQL_TRY(take_(text_));
  text_.clear();
  return {};
}

}  // namespace exec::transfer
