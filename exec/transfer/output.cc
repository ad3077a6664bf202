// See output.h.
#include "exec/transfer/output.h"

#include <algorithm>

#include "base/text/hex.h"
#include "exec/transfer/supervised.h"

namespace exec::transfer {

base::Status RowCount::add() {
  if (++count <= max || max == 0) return {};
  return base::make_error(base::Code::kTooLarge,
                          "an answer to this user may have " + std::to_string(max) + " rows (`rows`)");
}

base::Result<Output> Output::of(sqlite3* db, const Supervisor& supervisor, const TakeText& take) {
  Output output(db, supervisor, take);
  HQL_ASSIGN(size, number_of(db, "PRAGMA page_size"));
  HQL_ASSIGN(count, number_of(db, "PRAGMA page_count"));
  output.page_size_ = static_cast<std::uint64_t>(size);
  output.page_count_ = static_cast<std::uint64_t>(count);
  return output;
}

Output& Output::append_in_parts(std::string_view text) {
  while (!text.empty() && status_) {
    const std::string_view piece = text.substr(0, kPart - text_.size());
    text_ += piece;
    text.remove_prefix(piece.size());
    if (text_.size() == kPart) status_ = flush();
  }
  return *this;
}

Output& Output::append_hex(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size() && status_; at += kPart)
    append(base::hex(base::view_of(bytes.substr(at, kPart))));
  return *this;
}

Output& Output::append_escaped(std::string_view text, char quote) {
  for (std::size_t at = 0; status_ && (at = text.find(quote)) != std::string_view::npos; text.remove_prefix(at + 1))
    append(text.substr(0, at + 1)).append({&quote, 1});
  return append(text);
}

base::Status Output::flush() {
  HQL_TRY(status_);
  if (supervisor_.may_go_on) HQL_TRY(supervisor_.may_go_on());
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
