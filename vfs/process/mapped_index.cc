// See vfs/process/mapped_index.h.
#include "vfs/process/mapped_index.h"

#include <sys/mman.h>

#include <array>
#include <cstring>

namespace vfs {
namespace {

// A database has one write transaction at a time. Beyond so many databases, the others are not protected.
constexpr std::size_t kWritersMax = 256;
std::array<std::atomic<const MappedIndex*>, kWritersMax> g_writers{};

// Puts private memory with the same content into the place of the shared memory.
void make_private(void* memory, std::size_t size) noexcept {
  void* const copy = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (copy == MAP_FAILED) return;
  std::memcpy(copy, memory, size);
  // It fails where the pages of the machine are larger than a region. Then the parent's memory stays, as with SQLite alone.
  if (::mremap(copy, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, memory) == MAP_FAILED) ::munmap(copy, size);
}

}  // namespace

MappedIndex::~MappedIndex() {
  end_write();
  forget();
}

void MappedIndex::add(volatile void* region, std::size_t size) {
  regions_.store(new Region{region, size, regions_.load()});
}

void MappedIndex::forget() {
  const Region* next = regions_.exchange(nullptr);
  while (next != nullptr) {
    const Region* const region = next;
    next = region->next;
    delete region;
  }
}

void MappedIndex::begin_write() {
  for (auto& place : g_writers) {
    const MappedIndex* free = nullptr;
    if (place.compare_exchange_strong(free, this)) return;
  }
}

void MappedIndex::end_write() {
  for (auto& place : g_writers) {
    const MappedIndex* mine = this;
    if (place.compare_exchange_strong(mine, nullptr)) return;
  }
}

void MappedIndex::copy_for_child() noexcept {
  for (auto& place : g_writers) {
    const MappedIndex* const writer = place.exchange(nullptr);
    if (writer == nullptr) continue;
    for (const Region* region = writer->regions_.load(); region != nullptr; region = region->next)
      make_private(const_cast<void*>(region->memory), region->size);
  }
}

}  // namespace vfs
