// Digest: the digest of a database (pages/sums.h), computed from its bytes as they pass. It needs memory for one page. One thread.
#pragma once

#include "pages/sums.h"
#include "server/backup/file_copy.h"

namespace backup {

class Digest final : public Output {
 public:
  explicit Digest(std::uint32_t page_size) : page_size_(page_size) {}
  base::Status write(base::ByteView bytes) override;
  // Whether the bytes so far are exactly this database.
  [[nodiscard]] bool matches(pages::PageNo page_count, std::uint64_t digest) const {
    return rest_.empty() && page_count_ == page_count && digest_ == digest;
  }

 private:
  void add(base::ByteView page);

  const std::uint32_t page_size_;
  base::Bytes rest_;  // the beginning of the next page
  pages::PageNo page_count_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace backup
