// See digest.h.
#include "server/backup/full/digest.h"

#include <algorithm>

namespace backup {

base::Status Digest::write(base::ByteView bytes) {
  while (!bytes.empty()) {
    const base::ByteView part = bytes.first(std::min(bytes.size(), page_size_ - rest_.size()));
    bytes = bytes.subspan(part.size());
    if (part.size() == page_size_) {
      add(part);
      continue;
    }
    rest_.insert(rest_.end(), part.begin(), part.end());
    if (rest_.size() < page_size_) break;
    add(rest_);
    rest_.clear();
  }
  return {};
}

void Digest::add(base::ByteView page) {
  ++page_count_;
  if (page_count_ != pages::lock_byte_page(page_size_)) digest_ ^= pages::page_hash(page_count_, page);
}

}  // namespace backup
