// See private_wal.h.
#include "vfs/snapshot/private_wal.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/fault.h"
#include "base/text/c_locale.h"
#include "vfs/image/wal_writer.h"

namespace vfs {
namespace {

constexpr std::size_t kImagesKeptMax = 8;  // buffers that stay for the next transaction
constexpr off_t kFreeStep = off_t{32} << 20;

// No two headers of a process have the same salt. So sqlite3_snapshot_open() refuses a snapshot of another state.
std::atomic<std::uint64_t> salts{0};

// To free gigabytes at once keeps a disk with online discard busy for seconds, and every sync of the log waits.
// So this frees a step at a time, and then rests as long as the step took. close() frees what is left.
void shrink_in_steps(int fd) {
  for (off_t size = ::lseek(fd, 0, SEEK_END) - kFreeStep; size > 0; size -= kFreeStep) {
    const auto began = std::chrono::steady_clock::now();
    if (::ftruncate(fd, size) != 0) return;
    std::this_thread::sleep_for(std::chrono::steady_clock::now() - began);  // tidy: allow(sleep) it throttles the I/O
  }
}

}  // namespace

PrivateWal::~PrivateWal() {
  if (fd_ >= 0) ::close(fd_);
}

std::byte* PrivateWal::region(std::size_t number) {
  if (number >= regions_.size()) regions_.resize(number + 1);
  if (regions_[number].empty()) regions_[number].resize(WalIndex::kRegionSize);
  return regions_[number].data();
}

WalIndex& PrivateWal::index() {
  if (index_ == nullptr)
    index_ =
        std::move(*WalIndex::over([this](std::size_t number) -> base::Result<std::byte*> { return region(number); }));
  return *index_;
}

void PrivateWal::show_new_state(pages::PageNo page_count, FrameNo frames) {
  WalIndexHeader header;
  header.page_size_code = static_cast<std::uint16_t>((page_size_ & 0xff00) | (page_size_ >> 16));
  header.page_count = page_count;
  header.max_frame = frames;
  const std::uint64_t salt = salts.fetch_add(1, std::memory_order_relaxed);
  std::memcpy(header.salt, &salt, sizeof salt);
  index().publish(header);
  index_->reset_marks();
  index_->set_backfilled(frames);
}

void PrivateWal::show_frames_left(FrameNo left) {
  const FrameNo frames = last_frame();
  index().set_backfilled(frames - std::min(left, frames));
}

void PrivateWal::append(FrameNo frame, pages::PageNo page) { CHECK(index().append(frame, page)); }

void PrivateWal::show_commit(pages::PageNo page_count, FrameNo last) {
  WalIndexHeader next = header();
  next.page_count = page_count;
  next.max_frame = last;
  index().publish(next);
}

WalIndexHeader PrivateWal::header() {
  const auto found = index().header();
  return found ? *found : WalIndexHeader{};
}

FrameNo PrivateWal::last_frame() { return header().max_frame; }

std::uint64_t PrivateWal::offset_of(FrameNo frame) const {
  return std::uint64_t{frame - frames_in_memory() - 1} * page_size_;
}

base::Result<int> open_nameless_file(const std::string& folder) {
  int fd = ::open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  // Not every file system has O_TMPFILE, and a process may have given up its right to the directory.
  for (const std::string& dir : {folder, std::string("/var/tmp")}) {
    if (fd >= 0 || errno == ENOSPC || errno == EDQUOT) break;
    std::string path = dir + "/.hiqlite-XXXXXX";
    fd = ::mkostemp(path.data(), O_CLOEXEC);
    if (fd >= 0) ::unlink(path.c_str());
  }
  if (fd >= 0) return fd;
  return base::make_error(errno == ENOSPC || errno == EDQUOT ? base::Code::kFull : base::Code::kIo,
                          "create a temporary file in " + folder + ": " + base::errno_text(errno));
}

base::Status PrivateWal::open_file() {
  HQL_ASSIGN(fd, open_nameless_file(dir_));
  fd_ = fd;
  return base::ok();
}

base::Status PrivateWal::write(FrameNo frame, base::ByteView image) {
  written_ = true;
  if (frame <= frames_in_memory()) {
    if (images_.size() < frame) images_.resize(frame);
    images_[frame - 1].assign(image.begin(), image.end());
    return base::ok();
  }
  if (const auto fault = HQL_FAULT_POINT("shim.spill")) return fault->error("write a temporary file");
  if (fd_ < 0) HQL_TRY(open_file());
  HQL_TRY(write_exact(fd_, offset_of(frame), image, "write a temporary file"));
  writeback_.wrote(fd_, offset_of(frame), image.size());
  return base::ok();
}

base::Result<base::ByteView> PrivateWal::image(FrameNo frame) {
  if (frame <= images_.size() && !images_[frame - 1].empty()) return base::ByteView(images_[frame - 1]);
  if (frame <= frames_in_memory() || fd_ < 0)
    return base::make_error(base::Code::kIo, "frame " + std::to_string(frame) + " was never written");
  scratch_.resize(page_size_);
  if (const auto read = read_exact(fd_, offset_of(frame), scratch_, "read a temporary file"); !read)
    return base::make_error(base::Code::kIo, read.error().message);
  return base::ByteView(scratch_);
}

void PrivateWal::clear() {
  if (!std::exchange(written_, false)) return;
  index().set_backfilled(last_frame());
  if (images_.size() > kImagesKeptMax) images_ = {};
  writeback_ = {};
  if (fd_ < 0) return;
  shrink_in_steps(fd_);
  ::close(std::exchange(fd_, -1));
}

}  // namespace vfs
