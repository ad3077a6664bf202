// Output: the text of an export on its way to a file or a pipe, in parts. A value of any size needs only the memory of one part.
// It tells the supervisor how far the work is. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/sqlite.h"
#include "exec/transfer/supervisor.h"

namespace exec::transfer {

using TakeText = std::function<base::Status(std::string_view)>;

// Counts the rows of an export against `rows` of its user.
struct RowCount {
  std::uint64_t max = 0;  // 0: no limit
  std::uint64_t count = 0;
  // kTooLarge: this row is one too many.
  base::Status add();
};

class Output {
 public:
  // `db`: what is exported. The pages that it has read are the progress. All must outlive this object.
  static base::Result<Output> of(sqlite3* db, const Supervisor& supervisor, const TakeText& take);

  // After an error these do nothing; status() and flush() return it.
  Output& append(std::string_view text) {
    if (text_.size() + text.size() >= kPart) return append_in_parts(text);
    text_ += text;
    return *this;
  }
  Output& append_hex(std::string_view bytes);
  // Each `quote` in `text` is written twice.
  Output& append_escaped(std::string_view text, char quote);
  // Check it after each row.
  [[nodiscard]] const base::Status& status() const { return status_; }
  base::Status flush();

 private:
  static constexpr std::size_t kPart = std::size_t{256} << 10;
  Output(sqlite3* db, const Supervisor& supervisor, const TakeText& take)
      : db_(db), supervisor_(supervisor), take_(take) {}
  Output& append_in_parts(std::string_view text);

  sqlite3* db_;
  const Supervisor& supervisor_;
  const TakeText& take_;
  std::uint64_t page_size_ = 0;
  std::uint64_t page_count_ = 0;
  std::string text_;  // at most kPart bytes
  base::Status status_;
};

}  // namespace exec::transfer
