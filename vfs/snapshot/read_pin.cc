// See read_pin.h.
#include "vfs/snapshot/read_pin.h"

#include <atomic>
#include <cstring>
#include <utility>

#include "vfs/wal_frame.h"

namespace vfs {
namespace {

constexpr int kLockReadFirst = 3;  // READ(0)
constexpr int kShared = SQLITE_SHM_LOCK | SQLITE_SHM_SHARED;

}  // namespace

std::optional<WalIndexHeader> ReadPin::look() {
  if (index_ == nullptr) {
    auto index = WalIndex::over([this](std::size_t number) -> base::Result<std::byte*> {
      volatile void* memory = nullptr;
      map_code_ = main_->pMethods->xShmMap(main_, static_cast<int>(number), WalIndex::kRegionSize, 0, &memory);
      if (memory == nullptr) return base::make_error(base::Code::kIo, "the wal-index cannot be mapped");
      return static_cast<std::byte*>(const_cast<void*>(memory));
    });
    if (!index) return std::nullopt;
    index_ = std::move(*index);
  }
  if (header_.is_init != 0 && index_->shows(header_)) return header_;
  const auto header = index_->header();
  return header ? std::optional(*header) : std::nullopt;
}

int ReadPin::lock(int reader, int flags) { return main_->pMethods->xShmLock(main_, kLockReadFirst + reader, 1, flags); }

// The highest mark that is not beyond `last`. If it is lower, it is raised to `last` if some mark is free.
int ReadPin::choose_reader(FrameNo last, FrameNo& mark, int& reader) {
  for (int each = 1; each < WalIndex::kReaders; ++each) {
    const FrameNo value = index_->read_mark(each);
    if (value < mark || value > last) continue;
    mark = value;
    reader = each;
  }
  for (int each = 1; each < WalIndex::kReaders && (reader == 0 || mark < last); ++each) {
    const int rc = lock(each, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
    if (rc == SQLITE_BUSY) continue;
    if (rc != SQLITE_OK) return rc;
    index_->set_read_mark(each, last);
    lock(each, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
    mark = last;
    reader = each;
  }
  return reader == 0 ? SQLITE_BUSY : lock(reader, kShared);
}

int ReadPin::take() {
  const auto header = look();
  if (!header) return SQLITE_BUSY;
  header_ = *header;
  int reader = 0;
  FrameNo mark = 0;
  int rc = index_->backfilled() == header_.max_frame ? lock(0, kShared) : SQLITE_BUSY;
  if (rc == SQLITE_BUSY) rc = choose_reader(header_.max_frame, mark, reader);
  if (rc != SQLITE_OK) return rc;
  reader_ = reader;
  first_ = index_->backfilled() + 1;
  main_->pMethods->xShmBarrier(main_);
  // Until the lock was held, the WAL could be restarted, or a checkpoint could go beyond this state.
  if ((reader == 0 || index_->read_mark(reader) == mark) && index_->shows(header_)) return SQLITE_OK;
  release();
  return SQLITE_BUSY;
}

void ReadPin::release() {
  if (is_held()) lock(std::exchange(reader_, -1), SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
}

// The conditions are those of take().
bool ReadPin::leave_wal() {
  if (reader_ > 0 && index_->backfilled() == header_.max_frame && lock(0, kShared) == SQLITE_OK) {
    main_->pMethods->xShmBarrier(main_);
    lock(index_->shows(header_) ? std::exchange(reader_, 0) : 0, SQLITE_SHM_UNLOCK | SQLITE_SHM_SHARED);
  }
  return reader_ == 0;
}

base::Result<FrameNo> ReadPin::frame_of(pages::PageNo page) {
  return reader_ == 0 ? base::Result<FrameNo>(FrameNo{0}) : index_->find(page, header_.max_frame, first_);
}

bool ReadPin::is_in_file(pages::PageNo page) {
  const auto frame = frame_of(page);
  return frame && *frame < first_ && !is_beyond_end(page);
}

int ReadPin::read(sqlite3_file* wal, pages::PageNo page, void* out, int amount, int offset) {
  // A checkpoint may cut the file off there, and a read through a mapping would then be SIGBUS.
  if (is_beyond_end(page)) {
    std::memset(out, 0, static_cast<std::size_t>(amount));
    return SQLITE_IOERR_SHORT_READ;
  }
  const auto frame = frame_of(page);
  if (!frame) return frame.error().code == base::Code::kCorrupt ? SQLITE_CORRUPT : SQLITE_IOERR_SHMMAP;
  if (*frame < first_) return main_->pMethods->xRead(main_, out, amount, std::int64_t{page - 1} * page_size_ + offset);
  return wal->pMethods->xRead(wal, out, amount, frame_offset(*frame, page_size_) + kFrameHeaderSize + offset);
}

}  // namespace vfs
