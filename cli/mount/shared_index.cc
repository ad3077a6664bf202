// See shared_index.h.
#include "cli/mount/shared_index.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "vfs/image/wal_index.h"

namespace cli::mount {
namespace {

constexpr std::size_t kHeaderSize = sizeof(vfs::WalIndexHeader);
constexpr std::size_t kCheckpointedAt = 2 * kHeaderSize;
constexpr std::size_t kProgramsPartAt = kCheckpointedAt + sizeof(std::uint32_t);

// Only for methods that stay within the first 136 bytes.
std::unique_ptr<vfs::WalIndex> index_over(base::Bytes& head) {
  return std::move(*vfs::WalIndex::over([&head](std::size_t) -> base::Result<std::byte*> { return head.data(); }));
}

}  // namespace

void SharedIndex::read(std::size_t offset, base::MutableByteView out) {
  const base::MutexLock lock(mutex_);
  if (offset < bytes_.size()) std::memcpy(out.data(), &bytes_[offset], std::min(out.size(), bytes_.size() - offset));
}

void SharedIndex::write(std::size_t offset, base::ByteView bytes) {
  if (offset >= kSize || bytes.size() > kSize - offset) return;
  const base::MutexLock lock(mutex_);
  if (offset == 0 && bytes.size() >= kHeadSize) {
    base::Bytes head(bytes.data(), bytes.data() + kHeadSize);
    const auto header = index_over(head)->header();
    if (header && static_cast<std::int32_t>(header->change - shown_change_) >= 0)
      std::memcpy(bytes_.data(), head.data(), kCheckpointedAt);
  }
  const std::size_t begin = std::max(offset, kProgramsPartAt);
  const std::size_t end = offset + bytes.size();
  if (begin >= end) return;
  bytes_.resize(std::max(bytes_.size(), end));
  std::memcpy(&bytes_[begin], &bytes[begin - offset], end - begin);
}

void SharedIndex::show_head(const base::Bytes& head) {
  {
    const base::MutexLock lock(mutex_);
    std::copy(head.begin(), head.end(), bytes_.begin());
    shown_change_ = change_;
  }
  store_(0, head);
}

void SharedIndex::show(std::uint32_t page_size, pages::PageNo page_count) {
  vfs::WalIndexHeader header;
  header.change = ++change_;
  header.page_size_code = static_cast<std::uint16_t>((page_size & 0xff00) | (page_size >> 16));
  header.page_count = page_count;
  base::Bytes head(kHeadSize);
  const auto index = index_over(head);
  index->publish(header);
  index->reset_marks();
  show_head(head);
}

void SharedIndex::show_none() {
  ++change_;
  show_head(base::Bytes(kHeadSize));
}

void SharedIndex::note_commit() { ++change_; }

void SharedIndex::set_checkpointed(std::uint32_t frames) {
  std::array<std::byte, sizeof frames> count{};
  std::memcpy(count.data(), &frames, sizeof frames);
  {
    const base::MutexLock lock(mutex_);
    std::copy(count.begin(), count.end(), &bytes_[kCheckpointedAt]);
  }
  store_(kCheckpointedAt, count);
}

}  // namespace cli::mount
