// Making, filling and recycling of segment files; see segment.h.
#include "wal/segment.h"

#include <algorithm>
#include <cstdlib>
#include <string_view>

#include "base/fault.h"
#include "base/file_names.h"

namespace wal {

namespace {

constexpr std::size_t kWindowSize = std::size_t{1} << 20;
constexpr std::size_t kFillSlice = std::size_t{1} << 20;    // one call of prepare_slice()
constexpr std::size_t kShortSize = std::size_t{256} << 10;  // first length of a segment that nobody prepared

// A name of SegmentStore::next_name(), or the file with which the node probes a full disk (node/storage/disk_room.cc).
bool is_spare(const std::string& name) {
  const std::string_view number = base::without_suffix(name, {".free", ".tmp"});
  return (number.size() < name.size() && base::is_decimal(number)) || name == "room.tmp";
}

}  // namespace

// Linux makes a folio of the page cache as large as the write, and every append and its sync walk all blocks of their folio.
base::Status write_zeros(base::File& file, std::uint64_t begin, std::uint64_t end) {
  const Bytes zeros(std::size_t{32} << 10);
  for (std::uint64_t at = begin; at < end; at += zeros.size())
    HQL_TRY(file.write(at, ByteView(zeros).first(std::min<std::uint64_t>(zeros.size(), end - at))));
  return base::ok();
}

base::Result<ByteView> WindowReader::view(std::uint64_t offset, std::size_t size) {
  const bool inside = offset >= start_ && offset + size <= start_ + filled_;
  if (!inside) {
    HQL_ASSIGN(end, file_.size());
    window_.resize(std::min<std::uint64_t>(std::max(size, kWindowSize), end > offset ? end - offset : 0));
    HQL_ASSIGN(count, file_.read(offset, window_));
    start_ = offset;
    filled_ = count;
  }
  const auto from = static_cast<std::size_t>(offset - start_);
  return ByteView(window_).first(filled_).subspan(from, std::min(size, filled_ - from));
}

SegmentStore::SegmentStore(base::Env& env, std::string dir, std::uint64_t segment_size, int ready_wanted)
    : env_(env), dir_(std::move(dir)), segment_size_(segment_size), ready_wanted_(ready_wanted) {}

base::Status SegmentStore::adopt(const std::vector<std::string>& names) {
  base::MutexLock lock(mutex_);
  for (const std::string& name : names) {
    if (!is_spare(name)) continue;
    const bool ready = name.ends_with(".free");
    const std::string path = dir_ + "/" + name;
    // New ready files need names that are not in use, so count on from the highest number.
    const std::uint64_t number = std::strtoull(name.c_str(), nullptr, 10);
    if (number < UINT32_MAX) next_number_ = std::max(next_number_.load(), number + 1);
    if (ready && static_cast<int>(ready_.size()) < ready_wanted_) {
      HQL_ASSIGN(file, env_.open(path, base::OpenMode::kReadOnly));
      HQL_ASSIGN(size, file->size());
      if (size == segment_size_) {
        ready_.push_back({path, size});
        continue;
      }
    }
    HQL_TRY(env_.remove(path));
  }
  ready_count_ = static_cast<int>(ready_.size());
  return base::ok();
}

std::string SegmentStore::next_name(const char* suffix) {
  return dir_ + "/" + std::to_string(next_number_.fetch_add(1)) + suffix;
}

SegmentStore::Ready SegmentStore::take_ready(std::uint64_t size) {
  base::MutexLock lock(mutex_);
  const auto found = std::find_if(ready_.begin(), ready_.end(), [size](const Ready& each) { return each.size > size; });
  if (found == ready_.end()) return {};
  Ready file = std::move(*found);
  ready_.erase(found);
  ready_count_ = static_cast<int>(ready_.size());
  return file;
}

void SegmentStore::give_back(Ready file) {
  base::MutexLock lock(mutex_);
  ready_.push_back(std::move(file));
  ready_count_ = static_cast<int>(ready_.size());
}

base::Result<NewSegment> SegmentStore::make_live(SegmentHeader header) {
  NewSegment made;
  const Ready taken = take_ready();
  const bool ready = !taken.path.empty();
  const std::string from = ready ? taken.path : next_name(".tmp");
  if (ready) header.segment_size = taken.size;
  made.size = header.segment_size;
  auto opened = env_.open(from, ready ? base::OpenMode::kReadWrite : base::OpenMode::kCreate);
  if (!opened) {
    if (ready) give_back(taken);
    if (opened.error().code == base::Code::kFull) note_full();
    return opened.error();
  }
  made.file = std::move(*opened);
  // Write both copies of the header. In a new file also zeros behind
  // them, so that later batches overwrite blocks that are allocated.
  Bytes bytes = encode(header);
  bytes.resize(kDataStart);
  std::copy(bytes.begin(), bytes.begin() + kBlockSize, bytes.begin() + kBlockSize);
  if (!ready) bytes.resize(std::min<std::uint64_t>(made.size, kShortSize));
  made.zeroed_to = ready ? made.size : bytes.size();
  if (base::Status written = made.file->write(0, bytes); !written) {
    made.file.reset();
    if (written.error().code != base::Code::kFull) return written.error();
    note_full();
    // The file still has its old name, so nobody reads it. A short new file is not worth keeping.
    if (ready) {
      give_back(taken);
    } else if (base::Status removed = env_.remove(from); !removed) {
      return removed.error();
    }
    return written.error();
  }
  HQL_TRY(made.file->sync());
  made.path = dir_ + "/" + segment_name(header.sequence);
  HQL_TRY(env_.rename(from, made.path));
  HQL_TRY(env_.sync_dir(dir_));
  return made;
}

base::Status SegmentStore::recycle(const std::string& path) {
  if (const auto fault = HQL_FAULT_POINT("wal.recycle")) return fault->error("recycle " + path);
  const std::uint64_t wanted_size = segment_size_;
  bool keep = false;
  {
    HQL_ASSIGN(file, env_.open(path, base::OpenMode::kReadWrite));
    HQL_ASSIGN(size, file->size());
    keep = size == wanted_size && ready_count_ < ready_wanted_;
  }
  if (!keep) return env_.remove(path);
  const std::string to = next_name(".free");
  HQL_TRY(env_.rename(path, to));
  // Make the new name durable before the file gets another header. Otherwise a
  // crash could bring the file back under its live name, with later content.
  HQL_TRY(env_.sync_dir(dir_));
  give_back({to, wanted_size});
  note_space();
  return base::ok();
}

base::Result<bool> SegmentStore::prepare_slice() {
  if (const auto fault = HQL_FAULT_POINT("wal.prepare")) {
    if (fault->kind == base::FaultKind::kEnospc) note_full();
    return fault->error("prepare a segment in " + dir_);
  }
  if (!filling_) {
    filling_size_ = segment_size_;
    if (const Ready large = take_ready(filling_size_); !large.path.empty()) {
      HQL_TRY(env_.remove(large.path));
      return false;
    }
    if (ready_count_ >= ready_wanted_) return true;
    filling_path_ = next_name(".tmp");
    auto opened = env_.open(filling_path_, base::OpenMode::kCreate);
    if (!opened) {
      if (opened.error().code == base::Code::kFull) note_full();
      return opened.error();
    }
    filling_ = std::move(*opened);
    filled_ = 0;
  }
  const auto abandon = [this](base::Error error) -> base::Result<bool> {
    filling_.reset();
    if (error.code == base::Code::kFull) note_full();
    // What was filled so far would only make the disk fuller, so remove it. If that fails, the next start does it.
    if (base::Status removed = env_.remove(filling_path_); !removed) return removed.error();
    return error;
  };
  const std::uint64_t end = std::min<std::uint64_t>(filled_ + kFillSlice, filling_size_);
  if (base::Status written = write_zeros(*filling_, filled_, end); !written) return abandon(written.error());
  if (base::Status synced = filling_->sync(); !synced) return abandon(synced.error());
  filled_ = end;
  if (filled_ < filling_size_) return false;
  filling_.reset();
  const std::string ready = filling_path_.substr(0, filling_path_.size() - 4) + ".free";
  if (base::Status renamed = env_.rename(filling_path_, ready); !renamed) return abandon(renamed.error());
  give_back({ready, filling_size_});
  note_space();
  return ready_count_ >= ready_wanted_;
}

base::Result<base::File*> SegmentStore::file(Segment& segment) {
  if (!segment.file) {
    HQL_ASSIGN(opened, env_.open(segment.path, base::OpenMode::kReadWrite));
    segment.file = std::move(opened);
  }
  return segment.file.get();
}

}  // namespace wal
