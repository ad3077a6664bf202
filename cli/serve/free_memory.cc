// See free_memory.h.
#include "cli/serve/free_memory.h"

#include <malloc.h>

#include "server/api/admin/process.h"

namespace cli {
namespace {

constexpr int kKeptMax =
    4 << 20;  // bytes: more than the buffers of the log and of the network, which come and go all the time
// To give back stops other threads for a moment, so it is rare.
constexpr int kTicksWhenGrown = 5;
constexpr int kTicksOtherwise = 60;

}  // namespace

// Without these, glibc raises both as it goes, to 32 and 64 MiB. And malloc_trim() leaves the end of a thread's heap alone.
FreeMemory::FreeMemory() {
  ::mallopt(M_MMAP_THRESHOLD, kKeptMax);
  ::mallopt(M_TRIM_THRESHOLD, kKeptMax);
  ::mallopt(M_MXFAST, 0);  // small pieces are joined when they are freed, not by millions at some later time
}

void FreeMemory::tick() {
  if (++ticks_ < kTicksWhenGrown) return;
  if (ticks_ < kTicksOtherwise && http::resident_bytes() < resident_ + resident_ / 8) return;
  ::malloc_trim(0);
  ticks_ = 0;
  resident_ = http::resident_bytes();
}

}  // namespace cli
