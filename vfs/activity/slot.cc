// See slot.h.
#include "vfs/activity/slot.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/os/descriptors.h"
#include "base/text/c_locale.h"

namespace vfs {
namespace {

// The writer may change these bytes meanwhile. The caller notices that, and drops the copy.
__attribute__((no_sanitize("thread"), noinline)) std::string racy_copy(const volatile char* text, std::size_t size) {
  std::string copy;
  for (std::size_t at = 0; at < size; ++at) {
    const char letter = text[at];
    if (letter == '\0') break;
    copy.push_back(letter);
  }
  return copy;
}

Phase phase_of(std::uint64_t state) { return static_cast<Phase>(state & ActivitySlot::kPhaseMask); }

}  // namespace

void ActivitySlot::set_sql(std::string_view text) {
  const std::uint32_t before = version.load(std::memory_order_relaxed);
  version.store(before + 1, std::memory_order_relaxed);
  std::atomic_thread_fence(std::memory_order_release);
  std::memmove(sql, text.data(), text.size());  // g++ would expand memcpy() to `rep movs`, which starts slowly
  sql_size.store(static_cast<std::uint32_t>(text.size()), std::memory_order_relaxed);
  version.store(before + 2, std::memory_order_release);
}

bool ActivitySlot::ends_by_itself() const {
  const std::uint64_t word = state.load();
  return (word & kEndsByItself) != 0 || phase_of(word) == Phase::kCommits;
}

std::optional<SlotView> ActivitySlot::read() const {
  const std::uint64_t word = state.load();
  if (phase_of(word) == Phase::kIdle || phase_of(word) > Phase::kCommits) return std::nullopt;
  const std::uint32_t version_before = version.load();
  SlotView view{.id = word >> kIdShift,
                .phase = phase_of(word),
                .cancelled = (word & kCancelled) != 0,
                .served = (word & kServed) != 0,
                .of_executor = (word & kOfExecutor) != 0,
                .ends_by_itself = ends_by_itself(),
                .since = since.load(),
                .refused_at = refused_at.load(),
                .ticket = ticket.load(),
                .request = request.load(),
                .database = racy_copy(database, kDatabaseMax),
                .sql = racy_copy(sql, std::min<std::size_t>(sql_size.load(), kSqlMax))};
  if (!view.of_executor) view.worked = static_cast<base::Micros>(view.request & kWorkedMask);
  if (!view.of_executor && !view.served) view.thread = static_cast<std::uint32_t>(view.request >> kThreadShift);
  std::atomic_thread_fence(std::memory_order_acquire);
  if (version_before % 2 != 0 || version.load() != version_before) view.sql.clear();
  if (state.load() >> kIdShift != view.id) return std::nullopt;
  return view;
}

bool ActivitySlot::cancel(std::uint64_t id) {
  std::uint64_t word = state.load();
  do {
    if (word >> kIdShift != id || phase_of(word) == Phase::kIdle || phase_of(word) == Phase::kCommits) return false;
  } while (!state.compare_exchange_weak(word, word | kCancelled));
  return true;
}

void SlotTable::Unmap::operator()(SlotTable* table) const { ::munmap(table, sizeof(SlotTable)); }

base::Result<int> SlotTable::create() {
  // Beyond this limit ftruncate() would end the host with SIGXFSZ.
  if (rlimit limit{}; ::getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < sizeof(SlotTable))
    return base::make_error(base::Code::kIo, "the limit of file sizes (ulimit -f) is below 3 MiB");
  const int first = ::memfd_create("hiqlite-activity", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  const bool sealed = first >= 0 && ::ftruncate(first, sizeof(SlotTable)) == 0 &&
                      ::fcntl(first, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW) == 0;
  // A host whose standard error is closed would print into descriptor 2.
  const int fd = sealed ? ::fcntl(first, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : -1;
  const int why = errno;
  if (first >= 0) ::close(first);
  if (fd < 0) return base::make_error(base::Code::kIo, "memfd_create: " + base::errno_text(why));
  base::track_descriptor(fd);
  return fd;
}

// A file that could shrink would end the reader with SIGBUS.
base::Result<SlotTable::Mapped> SlotTable::map(int fd) {
  struct stat file {};
  const int seals = ::fcntl(fd, F_GET_SEALS);
  if (seals < 0 || (seals & F_SEAL_SHRINK) == 0 || ::fstat(fd, &file) != 0 || file.st_size != sizeof(SlotTable))
    return base::make_error(base::Code::kProtocol, "the descriptor is no activity table");
  void* const memory = ::mmap(nullptr, sizeof(SlotTable), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (memory == MAP_FAILED) return base::make_error(base::Code::kIo, "mmap: " + base::errno_text(errno));
  return Mapped(static_cast<SlotTable*>(memory));
}

}  // namespace vfs
