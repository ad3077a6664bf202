// See file_copy.h.
#include "cli/mount/file_copy.h"

#include <algorithm>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

using Patience = LocalView::Patience;

constexpr base::Micros kUnreadMax = 30 * base::kSecond;
constexpr base::Micros kUnreadBySqliteMax = 2 * base::kSecond;  // an idle connection of a pool
constexpr std::size_t kToldSizesMax = 256;
constexpr std::int64_t kPartMax = 65536;  // the kernel splits a long read into larger parts
constexpr std::int64_t kRoundLength = 32768;
constexpr std::size_t kHeaderSize = 100;
constexpr std::size_t kVersionsAt = 18;  // two bytes. 1: rollback journal, 2: WAL
// Enough for SQLite to open its WAL, and never a valid page.
constexpr std::string_view kWalHeader{"SQLite format 3\0\x10\0\2\2", 20};

}  // namespace

void FileCopy::follow_stats(ToldSizes sizes, LocalView::SharedSnapshot snapshot) {
  const base::MutexLock lock(mutex_);
  told_ = std::move(sizes);
  is_of_stat_ = snapshot != nullptr;
  snapshot_ = std::move(snapshot);
  expires_at_ = base::now() + kUnreadMax;
}

// Python calls fstat() within open(), and its tarfile then relies on the size from before.
Extent FileCopy::extent() {
  const base::MutexLock lock(mutex_);
  if (is_chosen_) return Extent::of(snapshot_);
  LocalView::SharedSnapshot now = local_.take(Patience::kBrief);
  if (!std::exchange(is_of_stat_, false) || (now != nullptr && now->size == snapshot_->size))
    snapshot_ = std::move(now);
  expires_at_ = base::now() + kUnreadMax;
  if (snapshot_ != nullptr && told_.to_opener.size() < kToldSizesMax) told_.to_opener.insert(snapshot_->size);
  return Extent::of(snapshot_);
}

// The newest snapshot, unless the reader knows another size, or has the first bytes of another version.
int FileCopy::choose(std::int64_t offset, Patience patience) {
  LocalView::SharedSnapshot now = local_.take(patience);
  const bool continues = offset != 0 && begun_version_ != 0;
  const bool is_kept = snapshot_ != nullptr && snapshot_->is_fresh;
  if (!is_kept || (!continues && now != nullptr && now->is_fresh && now->size == snapshot_->size))
    snapshot_ = std::move(now);
  is_of_stat_ = false;
  return snapshot_ != nullptr && (!continues || snapshot_->version == begun_version_) ? 0 : kIoError;
}

int FileCopy::read(std::int64_t offset, base::Bytes& out) {
  const base::MutexLock lock(mutex_);
  // SQLite reads the header again under its first lock. So zeros do no harm, while an error would fail an open that can succeed later.
  if (!is_chosen_ && offset == 0 && out.size() == kHeaderSize) {
    may_be_sqlite_ = true;
    expires_at_ = base::now() + kUnreadBySqliteMax;
    const bool has_header = choose(0, Patience::kBrief) == 0 && snapshot_->read(0, out) == 0;
    begun_version_ = has_header ? snapshot_->version : 1;
    read_until_ = std::ssize(out);
    return 0;
  }
  if (may_be_sqlite_ && is_read_of_counters(offset, out)) return database_.tell(kNeedsUsualLocks), kIoError;
  if (!is_chosen_ && (choose(offset, Patience::kLong) != 0 || !snapshot_->is_fresh)) {
    database_.tell(kIsNotFresh);
    return kIoError;
  }
  is_chosen_ = true;
  const std::int64_t wanted = std::ssize(out);
  if (const int error = snapshot_->read(offset, out); error != 0) return error;
  // A SQLite without locks would open a WAL on disk, and commit to it. It makes no copy.
  if (may_be_sqlite_ && offset == 0 && out.size() > kHeaderSize) {
    out[kVersionsAt] = out[kVersionsAt + 1] = std::byte{1};
    told_ = {};
  }
  note_read(offset, wanted, out);
  return 0;
}

// A buffered reader passes the size that it wants. But its first read may be one for the header alone.
void FileCopy::note_read(std::int64_t offset, std::int64_t wanted, base::Bytes& out) {
  is_at_told_size_ = false;
  if (offset > read_until_) {  // as the kernel's reads ahead, whose order says nothing
    told_ = {};
    return;
  }
  const std::int64_t end = offset + std::ssize(out);
  const auto next = told_.to_opener.upper_bound(offset);
  const bool passes = offset != 0 && next != told_.to_opener.end() && *next < end;
  const bool is_one_buffer = offset == 0 && end % kRoundLength == 0;
  is_at_told_size_ = passes || told_.to_opener.contains(end) || (told_.to_others.contains(end) && !is_one_buffer);
  // With the rest of the file in its buffer, it would look like a reader of the whole file.
  if (std::exchange(last_wanted_, wanted) == wanted && wanted <= kPartMax && passes && end == snapshot_->size)
    out.resize(static_cast<std::size_t>(*next - offset));
  read_until_ = std::max(read_until_, offset + std::ssize(out));
}

// A round length may be that of one part.
void FileCopy::note_whole_length(std::int64_t length) {
  const base::MutexLock lock(mutex_);
  const bool is_told =
      told_.to_opener.contains(length) || (told_.to_others.contains(length) && length % kRoundLength != 0);
  whole_length_ = is_told ? length : 0;
}

// SQLite reads the page again behind the open. If that has not reached the mount, SQLite would commit to a WAL on disk.
int FileCopy::read_first_page(base::Bytes& out) {
  const base::MutexLock lock(mutex_);
  if (begun_version_ != 0) {
    database_.tell(
        "SQLite has opened a -wal that is not the mount's; let nobody delete that file, and open the database again");
    return kIoError;
  }
  if (snapshot_ == nullptr) snapshot_ = local_.take(Patience::kBrief);
  const std::size_t length = out.size();  // SQLite may expect a larger page than the file
  const bool has_page = snapshot_ != nullptr && snapshot_->read(0, out) == 0 && !out.empty();
  begun_version_ = has_page ? snapshot_->version : 1;
  out.resize(length);
  if (!has_page) std::memcpy(out.data(), kWalHeader.data(), kWalHeader.size());
  return 0;
}

void FileCopy::restart() {
  const base::MutexLock lock(mutex_);
  snapshot_.reset();
  is_chosen_ = is_of_stat_ = may_be_sqlite_ = is_at_told_size_ = false;
  begun_version_ = 0;
  read_until_ = whole_length_ = 0;
}

FileCopy::Outcome FileCopy::outcome() {
  const base::MutexLock lock(mutex_);
  if (!is_chosen_) return Outcome::kNoCopy;
  if (whole_length_ != 0 && whole_length_ < snapshot_->size) return Outcome::kMalformed;
  return read_until_ >= snapshot_->size ? Outcome::kComplete
         : is_at_told_size_             ? Outcome::kMalformed
                                        : Outcome::kNoCopy;
}

// A read may wait for the cluster.
void FileCopy::tick() {
  if (!mutex_.try_lock()) return;
  if (!is_chosen_ && base::now() >= expires_at_) snapshot_.reset();
  is_of_stat_ = is_of_stat_ && snapshot_ != nullptr;
  mutex_.unlock();
}

}  // namespace cli::mount
