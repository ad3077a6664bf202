// See wal_index.h. SQLite in this and other processes uses the same
// memory. So every access is a relaxed atomic, and fences order them.
#include "vfs/image/wal_index.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <cstring>

#include "base/check.h"
#include "base/text/c_locale.h"
#include "vfs/image/shm_region.h"
#include "vfs/process/fork.h"

namespace vfs {
namespace {

static_assert(std::endian::native == std::endian::little, "page and frame numbers in the wal-index are in host order");

constexpr std::size_t kHeaderBytes = 136;  // WALINDEX_HDR_SIZE
constexpr std::size_t kCkptInfo = 96;
constexpr std::size_t kBackfillAttempted = kCkptInfo + 32;
constexpr std::size_t kReadMarks = kCkptInfo + 4;
constexpr std::size_t kHashOffset = 16384;
constexpr std::uint32_t kHashSlots = 8192;
constexpr std::uint32_t kFramesPerRegion = 4096;
constexpr std::uint32_t kFramesFirst = kFramesPerRegion - kHeaderBytes / 4;  // 4062
constexpr std::uint32_t kMarkUnused = 0xffffffff;
constexpr std::uint32_t kIndexVersion = 3007000;

std::uint32_t load32(const std::byte* at) {
  return __atomic_load_n(reinterpret_cast<const std::uint32_t*>(at), __ATOMIC_RELAXED);
}
void store32(std::byte* at, std::uint32_t value) {
  __atomic_store_n(reinterpret_cast<std::uint32_t*>(at), value, __ATOMIC_RELAXED);
}
std::uint16_t load16(const std::byte* at) {
  return __atomic_load_n(reinterpret_cast<const std::uint16_t*>(at), __ATOMIC_RELAXED);
}
void store16(std::byte* at, std::uint16_t value) {
  __atomic_store_n(reinterpret_cast<std::uint16_t*>(at), value, __ATOMIC_RELAXED);
}

// The number of the frame before the first one of the region.
FrameNo zero_of(std::size_t region) {
  return region == 0 ? 0 : kFramesFirst + static_cast<FrameNo>(region - 1) * kFramesPerRegion;
}
std::byte* page_slot(std::byte* region, std::size_t number, std::uint32_t position) {  // position 1..
  return region + (number == 0 ? kHeaderBytes : 0) + (position - 1) * std::size_t{4};
}
std::byte* hash_slot(std::byte* region, std::uint32_t slot) { return region + kHashOffset + slot * std::size_t{2}; }
std::uint32_t hash_of(pages::PageNo page) { return (page * 383) & (kHashSlots - 1); }
std::uint32_t next_slot(std::uint32_t slot) { return (slot + 1) & (kHashSlots - 1); }

void load_header(const std::byte* at, WalIndexHeader& out) {
  std::uint32_t words[12];
  for (std::size_t i = 0; i < 12; ++i) words[i] = load32(at + i * 4);
  std::memcpy(&out, words, sizeof out);
}
void store_header(std::byte* at, const WalIndexHeader& header) {
  std::uint32_t words[12];
  std::memcpy(words, &header, sizeof words);
  for (std::size_t i = 0; i < 12; ++i) store32(at + i * 4, words[i]);
}

bool is_whole(const WalIndexHeader& header) {
  std::uint32_t sum[2] = {0, 0};
  wal_checksum({reinterpret_cast<const std::byte*>(&header), 40}, false, sum);
  return header.is_init != 0 && sum[0] == header.checksum[0] && sum[1] == header.checksum[1];
}

base::Error io_error(const std::string& what) {
  const base::Code code = errno == ENOSPC || errno == EDQUOT ? base::Code::kFull : base::Code::kIo;
  return base::make_error(code, "wal-index: " + what + ": " + base::errno_text(errno));
}

}  // namespace

std::size_t WalIndex::region_of(FrameNo frame) {
  return frame <= kFramesFirst ? 0 : (frame - kFramesFirst - 1) / kFramesPerRegion + 1;
}

bool WalIndexHeader::operator==(const WalIndexHeader& other) const {
  return std::memcmp(this, &other, sizeof *this) == 0;
}

void wal_checksum(base::ByteView bytes, bool big_endian, std::uint32_t sum[2]) {
  std::uint32_t first = sum[0];
  std::uint32_t second = sum[1];
  for (std::size_t at = 0; at < bytes.size(); at += 8) {
    std::uint32_t words[2];
    std::memcpy(words, bytes.data() + at, sizeof words);
    if (big_endian) {
      words[0] = __builtin_bswap32(words[0]);
      words[1] = __builtin_bswap32(words[1]);
    }
    first += words[0] + second;
    second += words[1] + first;
  }
  sum[0] = first;
  sum[1] = second;
}

base::Result<std::unique_ptr<WalIndex>> WalIndex::map(int fd) {
  std::unique_ptr<WalIndex> index(new WalIndex(fd));
  struct stat info {};
  if (::fstat(fd, &info) != 0) return io_error("stat");
  if (info.st_size < static_cast<off_t>(kRegionSize))
    return base::make_error(base::Code::kCorrupt, "wal-index: shorter than its first region");
  HQL_ASSIGN(first, index->region(0));
  index->first_ = first;
  return index;
}

base::Status WalIndex::begin(int fd) {
  if (::ftruncate(fd, 0) != 0) return io_error("truncate");
  WalIndex index(fd);
  HQL_ASSIGN(first, index.region(0));
  index.first_ = first;
  index.publish({});
  index.reset_marks();
  return base::ok();
}

base::Result<std::unique_ptr<WalIndex>> WalIndex::over(Regions regions) {
  std::unique_ptr<WalIndex> index(new WalIndex(-1));
  index->others_ = std::move(regions);
  HQL_ASSIGN(first, index->region(0));
  index->first_ = first;
  return index;
}

WalIndex::~WalIndex() {
  if (others_ || inherits_files()) return;  // not mapped in the child: these addresses may belong to something else
  for (std::size_t number = 0; number < regions_.size(); ++number)
    if (regions_[number] != nullptr) ShmRegion(number, kRegionSize).unmap(regions_[number]);
}

base::Result<std::byte*> WalIndex::region(std::size_t number) {
  if (number < regions_.size() && regions_[number] != nullptr) return regions_[number];
  if (others_) {
    HQL_ASSIGN(memory, others_(number));
    if (number >= regions_.size()) regions_.resize(number + 1, nullptr);
    return regions_[number] = memory;
  }
  struct stat info {};
  if (::fstat(fd_, &info) != 0) return io_error("stat");
  const ShmRegion place(number, kRegionSize);
  if (const int rc = place.allocate(fd_, info.st_size); rc != 0) {
    errno = rc;
    return io_error("grow");
  }
  std::byte* const memory = place.map(fd_);
  if (memory == nullptr) return io_error("map");
  // A mapping keeps the open file alive, and with it the keeper's OFD locks. So a forked child must not inherit it.
  if (!place.hide_from_forks(memory)) {
    base::Error error = io_error("set up");
    place.unmap(memory);
    return error;
  }
  if (number >= regions_.size()) regions_.resize(number + 1, nullptr);
  regions_[number] = memory;
  return regions_[number];
}

base::Result<WalIndexHeader> WalIndex::header() const {
  WalIndexHeader header;
  WalIndexHeader second;
  load_header(first_, header);
  __atomic_thread_fence(__ATOMIC_SEQ_CST);
  load_header(first_ + sizeof header, second);
  if (!(header == second)) return base::make_error(base::Code::kCorrupt, "wal-index: the two headers differ");
  if (header.is_init == 0) return base::make_error(base::Code::kCorrupt, "wal-index: not initialised");
  std::uint32_t sum[2] = {0, 0};
  wal_checksum({reinterpret_cast<const std::byte*>(&header), 40}, false, sum);
  if (sum[0] != header.checksum[0] || sum[1] != header.checksum[1])
    return base::make_error(base::Code::kCorrupt, "wal-index: the header's checksum is wrong");
  if (header.version != kIndexVersion)
    return base::make_error(base::Code::kCorrupt,
                            "wal-index: version " + std::to_string(header.version) + " is unknown");
  return header;
}

// Every read asks three times, so this makes no copy of the live header.
bool WalIndex::shows(const WalIndexHeader& header) const {
  std::uint32_t words[12];
  std::memcpy(words, &header, sizeof words);
#pragma GCC unroll 12
  for (std::size_t i = 0; i < 12; ++i)
    if (load32(first_ + i * 4) != words[i]) return false;
  return true;
}

FrameNo WalIndex::backfilled() const { return load32(first_ + kCkptInfo); }
void WalIndex::set_backfilled(FrameNo frames) { store32(first_ + kCkptInfo, frames); }

FrameNo WalIndex::read_mark(int reader) const {
  return load32(first_ + kReadMarks + static_cast<std::size_t>(reader) * 4);
}
void WalIndex::set_read_mark(int reader, FrameNo frame) {
  store32(first_ + kReadMarks + static_cast<std::size_t>(reader) * 4, frame);
}

base::Result<FrameNo> WalIndex::frames_left() const {
  // Read in this order. A restart publishes its header before it sets the count
  // to 0 (walRestartHdr). So we never see that 0 together with the old header.
  const FrameNo done = backfilled();
  __atomic_thread_fence(__ATOMIC_SEQ_CST);
  HQL_ASSIGN(live, header());
  return done < live.max_frame ? live.max_frame - done : 0;
}

base::Result<FrameNo> WalIndex::find(pages::PageNo page, FrameNo max_frame, FrameNo min_frame) {
  if (max_frame == 0) return FrameNo{0};
  for (std::size_t number = region_of(max_frame) + 1; number-- > region_of(min_frame);) {
    HQL_ASSIGN(memory, region(number));
    const FrameNo zero = zero_of(number);
    FrameNo found = 0;
    std::uint32_t slot = hash_of(page);
    for (std::uint32_t step = 0; step <= kHashSlots; ++step) {
      const std::uint32_t position = load16(hash_slot(memory, slot));
      if (position == 0) break;
      if (step == kHashSlots || position > kFramesPerRegion)
        return base::make_error(base::Code::kCorrupt, "wal-index: a hash table is damaged");
      // Later frames are later in the chain, so the last match counts.
      if (zero + position <= max_frame && load32(page_slot(memory, number, position)) == page) found = zero + position;
      slot = next_slot(slot);
    }
    if (found != 0) return found;
  }
  return FrameNo{0};
}

base::Result<pages::PageNo> WalIndex::page_of(FrameNo frame) {
  CHECK(frame > 0);
  const std::size_t number = region_of(frame);
  HQL_ASSIGN(memory, region(number));
  return load32(page_slot(memory, number, frame - zero_of(number)));
}

base::Status WalIndex::reserve(FrameNo last) {
  for (std::size_t number = 0; number <= region_of(last); ++number) HQL_TRY(region(number));
  return base::ok();
}

base::Status WalIndex::clean_up(FrameNo max_frame) {
  if (max_frame == 0) return base::ok();
  const std::size_t number = region_of(max_frame);
  HQL_ASSIGN(memory, region(number));
  const std::uint32_t limit = max_frame - zero_of(number);
  for (std::uint32_t slot = 0; slot < kHashSlots; ++slot)
    if (load16(hash_slot(memory, slot)) > limit) store16(hash_slot(memory, slot), 0);
  for (std::byte* at = page_slot(memory, number, limit + 1); at < memory + kHashOffset; at += 4) store32(at, 0);
  return base::ok();
}

base::Status WalIndex::append(FrameNo frame, pages::PageNo page) {
  const std::size_t number = region_of(frame);
  HQL_ASSIGN(memory, region(number));
  const std::uint32_t position = frame - zero_of(number);
  if (position == 1)
    for (std::byte* at = page_slot(memory, number, 1); at < memory + kRegionSize; at += 4) store32(at, 0);
  if (load32(page_slot(memory, number, position)) != 0) HQL_TRY(clean_up(frame - 1));
  std::uint32_t slot = hash_of(page);
  for (std::uint32_t collisions = position; load16(hash_slot(memory, slot)) != 0; slot = next_slot(slot))
    if (collisions-- == 0) return base::make_error(base::Code::kCorrupt, "wal-index: a hash table is damaged");
  store32(page_slot(memory, number, position), page);
  __atomic_thread_fence(__ATOMIC_RELEASE);
  store16(hash_slot(memory, slot), static_cast<std::uint16_t>(position));
  return base::ok();
}

void WalIndex::publish(WalIndexHeader header) {
  header.is_init = 1;
  header.version = kIndexVersion;
  std::uint32_t sum[2] = {0, 0};
  wal_checksum({reinterpret_cast<const std::byte*>(&header), 40}, false, sum);
  header.checksum[0] = sum[0];
  header.checksum[1] = sum[1];
  __atomic_thread_fence(__ATOMIC_SEQ_CST);
  store_header(first_ + sizeof header, header);
  __atomic_thread_fence(__ATOMIC_SEQ_CST);
  store_header(first_, header);
  __atomic_thread_fence(__ATOMIC_SEQ_CST);
}

void WalIndex::forget_backfill() { store32(first_ + kCkptInfo, 0); }

void WalIndex::finish_publish() {
  if (!header()) {
    WalIndexHeader copy;
    load_header(first_ + sizeof copy, copy);  // written first
    if (!is_whole(copy)) load_header(first_, copy);
    if (is_whole(copy)) publish(copy);
  }
  if (const auto now = header(); now && now->max_frame == 0 && backfilled() != 0) forget_backfill();
}

void WalIndex::reset_marks() {
  store32(first_ + kCkptInfo, 0);
  store32(first_ + kBackfillAttempted, 0);
  for (int reader = 1; reader < kReaders; ++reader) set_read_mark(reader, reader == 1 ? 0 : kMarkUnused);
}

}  // namespace vfs
