// Page hashes in memory, and the digest (pages/sums.h). The owner guards them.
#include "pages/sums.h"

#include <algorithm>

#include "base/check.h"
#include "base/checksum.h"

namespace pages {
namespace {

constexpr PageNo kPagesPerBlock = 512;
constexpr std::size_t kPagesPerChunk = 4096;
constexpr std::size_t kBlockSize = std::size_t{kPagesPerBlock} * 8;
constexpr std::uint64_t kLockByte = std::uint64_t{1} << 30;  // SQLite's PENDING_BYTE

std::size_t blocks_of(PageNo page_count) { return (std::size_t{page_count} + kPagesPerBlock - 1) / kPagesPerBlock; }

}  // namespace

std::uint64_t page_hash(PageNo page, base::ByteView image) { return base::xxh3(image, page); }

PageNo lock_byte_page(std::uint32_t page_size) { return static_cast<PageNo>(kLockByte / page_size) + 1; }

PageNo PageSums::page_count() const {
  return chunks_.empty() ? 0 : static_cast<PageNo>((chunks_.size() - 1) * kPagesPerChunk + chunks_.back()->size());
}

std::uint64_t PageSums::at(PageNo page) const {
  return page >= 1 && page <= page_count() ? (*chunks_[(page - 1) / kPagesPerChunk])[(page - 1) % kPagesPerChunk] : 0;
}

PageSums::Chunk& PageSums::own_chunk(std::size_t number) {
  std::shared_ptr<Chunk>& chunk = chunks_[number];
  // use_count() orders nothing. The end of the temporary puts our write behind the reads of a copy that another thread has destroyed.
  if (std::shared_ptr<Chunk>(chunk).use_count() > 2) chunk = std::make_shared<Chunk>(*chunk);
  return *chunk;
}

void PageSums::set(PageNo page, std::uint64_t hash) {
  CHECK(page >= 1);
  if (page > page_count()) resize(page);
  if (page == lock_byte_page(page_size_)) return;  // SQLite never writes this page
  std::uint64_t& slot = own_chunk((page - 1) / kPagesPerChunk)[(page - 1) % kPagesPerChunk];
  digest_ ^= slot ^ hash;
  slot = hash;
  dirty_[(page - 1) / kPagesPerBlock] = true;
}

void PageSums::resize(PageNo page_count) {
  const PageNo before = this->page_count();
  if (page_count == before) return;
  for (PageNo page = page_count; page < before; ++page) digest_ ^= at(page + 1);
  const std::size_t chunks = (page_count + kPagesPerChunk - 1) / kPagesPerChunk;
  chunks_.resize(std::min(chunks, chunks_.size()));
  for (std::size_t number = std::min(before, page_count) / kPagesPerChunk; number < chunks; ++number) {
    if (number == chunks_.size()) chunks_.push_back(std::make_shared<Chunk>());
    Chunk& chunk = own_chunk(number);
    chunk.resize(std::min(kPagesPerChunk, page_count - number * kPagesPerChunk));
    if (chunk.size() == kPagesPerChunk) chunk.shrink_to_fit();
  }
  dirty_.resize(blocks_of(page_count), true);
  // The block where the array ends now has other padding, or new pages. So has the block where it ended before.
  if (page_count > 0) dirty_[(page_count - 1) / kPagesPerBlock] = true;
  if (before > 0 && before < page_count) dirty_[(before - 1) / kPagesPerBlock] = true;
}

std::vector<std::uint32_t> PageSums::take_dirty_blocks() {
  std::vector<std::uint32_t> blocks;
  for (std::size_t block = 0; block < dirty_.size(); ++block)
    if (dirty_[block]) blocks.push_back(static_cast<std::uint32_t>(block));
  dirty_.assign(dirty_.size(), false);
  return blocks;
}

void PageSums::mark_all_dirty() { dirty_.assign(dirty_.size(), true); }

base::Bytes PageSums::block(std::uint32_t number) const {
  base::Bytes bytes(kBlockSize);
  const std::size_t first = std::size_t{number} * kPagesPerBlock;
  for (std::size_t i = 0; i < kPagesPerBlock && first + i < page_count(); ++i)
    base::store_u64(&bytes[i * 8], at(static_cast<PageNo>(first + i + 1)));
  return bytes;
}

void PageSums::load_block(std::uint32_t number, base::ByteView bytes) {
  CHECK(bytes.size() == kBlockSize);
  const std::size_t first = std::size_t{number} * kPagesPerBlock;
  for (std::size_t i = 0; i < kPagesPerBlock && first + i < page_count(); ++i)
    set(static_cast<PageNo>(first + i + 1), base::load_u64(&bytes[i * 8]));
}

}  // namespace pages
