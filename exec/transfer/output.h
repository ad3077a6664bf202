// Output: the text of an export on its way to a file or a pipe, in parts. It tells the supervisor how far the work is. One thread.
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

class Output {
 public:
  // `db`: what is exported. The pages that it has read are the progress. All must outlive this object.
  static base::Result<Output> of(sqlite3* db, const Supervisor& supervisor, const TakeText& take);

  std::string& text() { return text_; }
  // Call it after each row.
  base::Status flush_if_full() { return text_.size() < kPart ? base::ok() : flush(); }
  base::Status flush();

 private:
  static constexpr std::size_t kPart = std::size_t{256} << 10;
  Output(sqlite3* db, const Supervisor& supervisor, const TakeText& take)
      : db_(db), supervisor_(supervisor), take_(take) {}

  sqlite3* db_;
  const Supervisor& supervisor_;
  const TakeText& take_;
  std::uint64_t page_size_ = 0;
  std::uint64_t page_count_ = 0;
  std::string text_;
};

}  // namespace exec::transfer
