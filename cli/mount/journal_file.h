// JournalFile: the rollback journal of one connection. Only that connection reads it, to roll back; it is never hot.
// It is a file without a name, so a large journal needs no memory. One thread at a time; methods return 0 or an errno.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "cli/run/descriptor.h"

namespace cli::mount {

class JournalFile {
 public:
  explicit JournalFile(std::string folder) : folder_(std::move(folder)) {}

  [[nodiscard]] std::int64_t size() const { return size_; }
  // Shortens `out` at the end of the file.
  int read(std::int64_t offset, base::Bytes& out);
  int write(std::int64_t offset, base::ByteView bytes);
  void clear();

 private:
  const std::string folder_;
  Descriptor file_;
  std::int64_t size_ = 0;
};

}  // namespace cli::mount
