// See journal_mode.h.
#include "cli/mount/journal_mode.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "pages/sums.h"
#include "vfs/shim/names.h"
#include "vfs/wal_frame.h"

namespace cli::mount {
namespace {

// In page 1 (SQLite's "Database File Format"). Numbers are big-endian.
constexpr std::string_view kDatabaseMagic{"SQLite format 3\0", 16};
constexpr std::size_t kWriteVersionAt = 18;  // 1: rollback journal, 2: WAL
constexpr std::size_t kReadVersionAt = 19;
constexpr std::size_t kCounterAt = 24;
constexpr std::size_t kPageCountAt = 28;

constexpr std::size_t kValidForAt = 92;

// In the journal. Its magic stands alone only behind the name of a super-journal.
constexpr std::string_view kJournalMagic{"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7", 8};
constexpr std::size_t kJournalPageSizeAt = 24;
constexpr std::size_t kJournalHeaderSize = 28;

void set_version_and_counter(base::Bytes& first_page, std::uint8_t version, std::uint32_t counter) {
  first_page[kWriteVersionAt] = first_page[kReadVersionAt] = std::byte{version};
  base::store_be32(&first_page[kCounterAt], counter);
  base::store_be32(&first_page[kValidForAt], counter);
}

}  // namespace

int JournalMode::refuse(const std::string& why) {
  database_.tell(why);
  return kLostWrite;
}

int JournalMode::refuse_page_size() {
  return refuse("the program writes no pages of " + std::to_string(page_size()) +
                " bytes; the page size is fixed at the creation");
}

int JournalMode::begin_read() {
  const Replayer::Lock outcome = replayer_.begin_read();
  if (outcome != Replayer::Lock::kGranted) return outcome == Replayer::Lock::kBusy ? EAGAIN : kIoError;
  if (base::Bytes first; !counted_state_) {
    if (replayer_.read_page(1, first) != 0) return replayer_.end_read(), kIoError;
    counter_ = base::load_be32(&first[kCounterAt]) + 0x80000000;
  }
  // After a failed commit SQLite may have cached the next counter.
  if (std::exchange(counted_state_, replayer_.snapshot().state) != replayer_.snapshot().state) counter_ += 2;
  return 0;
}

int JournalMode::begin_write(pid_t process) {
  if (!is_empty_) return replayer_.begin_write(process) == Replayer::Lock::kGranted ? 0 : EAGAIN;
  creator_ = process;
  creation_lock_ = database_.lock_creation();
  return creation_lock_ != nullptr ? 0 : EAGAIN;
}

// A program without the mount takes no creation lock, and may have come first.
int JournalMode::create(std::uint32_t wanted) {
  const auto lock = std::move(creation_lock_);
  if (const base::Status created = database_.create(wanted); !created) return refuse(base::to_string(created.error()));
  base::Bytes first;
  has_lost_creation_ = begin_read() != 0 || replayer_.begin_write(creator_) != Replayer::Lock::kGranted ||
                       page_size() != wanted || replayer_.read_page(1, first) != 0 ||
                       first != vfs::make_first_page(wanted, vfs::AutoVacuum::kNone);
  if (has_lost_creation_) replayer_.end_read();
  return 0;
}

void JournalMode::end_write() {
  replayer_.end_write();
  journal_.clear();
  creation_lock_.reset();
  has_lost_creation_ = false;
  first_page_.clear();
  frames_ = decltype(frames_)();
  page_count_.reset();
}

void JournalMode::end_read() {
  end_write();
  replayer_.end_read();
  is_empty_ = false;
}

std::int64_t JournalMode::size() const { return std::int64_t{page_count_.value_or(base_count())} * page_size(); }

int JournalMode::read_page(pages::PageNo page, base::Bytes& out) {
  out.assign(page_size(), std::byte{0});
  if (page == 1 && !first_page_.empty()) return out = first_page_, 0;
  if (const auto found = frames_.find(page); found != frames_.end())
    return replayer_.read_wal(vfs::frame_offset(found->second, page_size()) + vfs::kFrameHeaderSize, out);
  if (page > base_count()) return 0;
  const int error = replayer_.read_page(page, out);
  if (page != 1 || error != 0) return error;
  set_version_and_counter(out, 1, counter_);
  base::store_be32(&out[kPageCountAt], base_count());
  return 0;
}

int JournalMode::append_frame(pages::PageNo page, base::ByteView image, pages::PageNo size_after) {
  const auto frame = static_cast<std::uint32_t>(replayer_.snapshot().committed_frames + frames_.size() + 1);
  const std::int64_t offset = vfs::frame_offset(frame, page_size());
  std::array<std::byte, vfs::kFrameHeaderSize> header{};
  base::store_be32(header.data(), page);
  base::store_be32(&header[4], size_after);
  int error = replayer_.write_wal(offset, header);
  if (error == 0) error = replayer_.write_wal(offset + vfs::kFrameHeaderSize, image);
  if (error == 0) frames_[page] = frame;
  return error;
}

// journal_mode=MEMORY and OFF mark no commit. But a new database that has spilled no page is written in order, from page 1 to its last.
int JournalMode::write(std::int64_t offset, base::ByteView bytes) {
  const bool has_journal = journal_.size() != 0;
  if (!has_journal && is_writing() && (!is_empty_ || (offset != 0 && first_page_.empty())))
    return refuse(
        "with journal_mode=MEMORY or OFF, the first transaction of a new database must fit into the page cache, and no "
        "cursor may outlast it; create a table first, or use another journal mode");
  if (!has_journal && creation_lock_ != nullptr)
    if (const int error = create(static_cast<std::uint32_t>(bytes.size())); error != 0) return error;
  if (has_lost_creation_)
    return refuse("another connection has created the database meanwhile; run the transaction again");
  if (!replayer_.is_writing()) return refuse(kNeedsUsualLocks);
  if (bytes.size() == 1 && offset >= size()) return 0;  // SQLITE_FCNTL_CHUNK_SIZE without fallocate()
  if (bytes.size() != page_size() || offset % page_size() != 0 || offset / page_size() >= UINT32_MAX)
    return refuse_page_size();
  const auto page = static_cast<pages::PageNo>(offset / page_size() + 1);
  const int error = write_page(page, bytes);
  return error == 0 && !has_journal && page == base::load_be32(&first_page_[kPageCountAt]) ? end_journal() : error;
}

int JournalMode::write_page(pages::PageNo page, base::ByteView bytes) {
  page_count_ = std::max(page_count_.value_or(base_count()), page);
  if (page == 1) return first_page_.assign(bytes.begin(), bytes.end()), 0;
  const auto found = frames_.find(page);
  if (found == frames_.end()) return append_frame(page, bytes);
  return replayer_.write_wal(vfs::frame_offset(found->second, page_size()) + vfs::kFrameHeaderSize, bytes);
}

// After a commit SQLite cuts the file to the size that page 1 has named already.
int JournalMode::truncate(std::int64_t size) {
  if (!replayer_.is_writing()) return size >= this->size() ? 0 : EPERM;
  if (size >= this->size()) return 0;
  page_count_ = static_cast<pages::PageNo>(size / page_size());
  if (size == 0) first_page_.clear();
  return 0;
}

int JournalMode::write_journal(std::int64_t offset, base::ByteView bytes) {
  if (offset == 0 && bytes.size() == kJournalHeaderSize) return end_journal();  // PERSIST
  if (base::text_of(bytes) == kJournalMagic) {
    database_.tell("the mount cannot commit it atomically with another file; write to them in two transactions");
    return kIoError;
  }
  if (creation_lock_ != nullptr && offset == 0 && bytes.size() > kJournalHeaderSize)
    if (const int error = create(base::load_be32(&bytes[kJournalPageSizeAt])); error != 0) return error;
  return journal_.write(offset, bytes);
}

int JournalMode::commit() {
  const pages::PageNo count = base::load_be32(&first_page_[kPageCountAt]);
  const pages::PageNo lock_byte = pages::lock_byte_page(page_size());
  if (!base::text_of(first_page_).starts_with(kDatabaseMagic))
    return refuse(
        "the program writes no plain SQLite file. Turn its encryption off, and encrypt the node's disk instead");
  if (count == 0 || count - (count == lock_byte ? 1 : 0) > page_count_.value_or(0)) return refuse_page_size();
  base::Bytes image(page_size());
  // SQLite does not write a new page that is free again.
  for (std::uint64_t page = std::max<pages::PageNo>(1, base_count()) + 1; page <= count; ++page)
    if (const auto number = static_cast<pages::PageNo>(page); number != lock_byte && !frames_.contains(number))
      if (const int error = append_frame(number, image); error != 0) return error;
  if (replayer_.read_page(1, image) != 0) return kLostWrite;
  const std::uint32_t real_counter = base::load_be32(&image[kCounterAt]);
  image = first_page_;
  set_version_and_counter(image, 2, real_counter + 1);
  if (const int error = append_frame(1, image, count); error != 0) return error;
  counter_ = base::load_be32(&first_page_[kCounterAt]);
  is_empty_ = false;
  return 0;
}

// Each commit raises the counter, and a rollback restores it.
int JournalMode::end_journal() {
  const bool commits = !first_page_.empty() && base::load_be32(&first_page_[kCounterAt]) != (is_empty_ ? 0 : counter_);
  const int error = commits ? commit() : 0;
  end_write();
  return error;
}

}  // namespace cli::mount
