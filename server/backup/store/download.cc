// See download.h.
#include "server/backup/store/download.h"

#include <algorithm>

namespace backup {
namespace {

constexpr std::uint64_t kRangeSize = std::uint64_t{2} << 20;

}  // namespace

bool Download::next() {
  CHECK(left_ == 0);
  if (begun_ == objects_.size()) return false;
  left_ = objects_[begun_++].bytes;
  range_.clear();
  used_ = 0;
  return true;
}

void Download::fetch_ahead() {
  const std::size_t sure = std::min(needed_, objects_.size());
  const std::size_t read_of_rest = begun_ > sure ? begun_ - sure - 1 : 0;
  const std::size_t end = std::min(objects_.size(), std::max(sure, begun_ + read_of_rest));
  while (asked_object_ < end && ahead_.size() < kRequestsMax) {
    const Object& object = objects_[asked_object_];
    const std::uint64_t offset = asked_offset_;
    const std::size_t length = std::min(kRangeSize, object.bytes - offset);
    asked_offset_ += length;
    if (asked_offset_ == object.bytes) {
      ++asked_object_;
      asked_offset_ = 0;
    }
    if (length == 0) continue;
    ahead_.push_back(workers_.run([&store = store_, &object, offset, length] {
      auto range = store.read(object.key, offset, length);
      if (range && range->size() < length) range = store.read(object.key, offset, length);  // a proxy may have cut it
      return range;
    }));
  }
}

base::Status Download::take_range() {
  fetch_ahead();
  auto range = ahead_.front().get();
  ahead_.pop_front();
  if (!range) return range.error();
  if (range->size() != std::min(kRangeSize, left_))
    return base::make_error(base::Code::kCorrupt, name() + " is damaged: it has fewer bytes than the store lists");
  range_ = std::move(*range);
  used_ = 0;
  left_ -= range_.size();
  fetch_ahead();
  return watch_ ? watch_(range_.size()) : base::ok();
}

base::Result<std::size_t> Download::read(base::MutableByteView out) {
  std::size_t filled = 0;
  while (filled < out.size() && (used_ < range_.size() || left_ > 0)) {
    if (used_ == range_.size()) HQL_TRY(take_range());
    const std::size_t size = std::min(out.size() - filled, range_.size() - used_);
    std::copy_n(range_.data() + used_, size, out.data() + filled);
    used_ += size;
    filled += size;
  }
  return filled;
}

}  // namespace backup
