// See client_memory.h. SQLite's own sqlite3_hard_heap_limit64() would fail whoever comes next, the node's own work too. So each allocation of a
// thread that runs SQL of clients knows its thread, and only that thread is refused more.
#include "cli/serve/client_memory.h"

#include <malloc.h>
#include <pthread.h>
#include <sqlite3.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string_view>

#include "base/mutex.h"
#include "base/os/memory_limit.h"
#include "cli/serve/client_stack.h"

namespace cli {
namespace {

constexpr std::int64_t kLimitMax = std::int64_t{1} << 30;  // a value of 256 MiB and some copies
// A thread gets so much whatever the others have: small statements go on beside large ones.
constexpr std::int64_t kSure = std::int64_t{8} << 20;

using Account = std::atomic<std::int64_t>;  // what a thread has

// Before each allocation. SQLite's own ones are aligned to 8 bytes, and so is what it gets from here.
struct Header {
  Account* account;  // null: of a thread that has no limit
  std::int64_t size;
  // With this header, and about what malloc() adds: a compiled statement is many small pieces.
  [[nodiscard]] std::int64_t cost() const { return size + 2 * static_cast<std::int64_t>(sizeof(Header)); }
};

static_assert(sizeof(Header) == 16 && alignof(Header) == 8);

sqlite3_mem_methods g_lower;
std::int64_t g_pool = 0;               // for all threads together, beyond kSure
std::atomic<std::int64_t> g_taken{0};  // of that
std::atomic<std::int64_t> g_freed{0};  // of that, and perhaps still kept by glibc for the thread that has freed it
thread_local std::int64_t t_left_to_writes = 0;  // of that: what this thread does not get

// Of this thread, if it is a lane that runs statements of others (exec/executor.cc, exec/scratch.cc, server/sql/sql_threads.cc).
// It is never freed, because others may free what the thread has allocated.
Account* own_account() {
  thread_local Account* const account = [] {
    char name[16] = {};
    ::pthread_getname_np(::pthread_self(), name, sizeof name);
    const std::string_view lane = name;
    const bool limited = lane == "hql-exec" || lane == "hql-read" || lane == "hql-scratch" || lane == "hql-http-stream";
    if (lane != "hql-exec") t_left_to_writes = g_pool / 4;
    if (limited) guard_own_stack();
    return limited ? new Account(0) : nullptr;
  }();
  return account;
}

Header* header_of(void* memory) { return static_cast<Header*>(memory) - 1; }
std::int64_t of_pool(std::int64_t size) { return std::max<std::int64_t>(size - kSure, 0); }
// Others who want more wait for it.
void give_back() {
  static base::Mutex mutex;
  const base::MutexLock lock(mutex);
  const std::int64_t freed = g_freed;
  if (freed < kSure) return;
  ::malloc_trim(0);
  g_freed -= freed;
}
// A thread may hold as much as it leaves to the others.
bool refuses(const Account* account, std::int64_t more) {
  if (account == nullptr || more <= 0) return false;
  const std::int64_t wanted = *account + more;
  if (wanted <= kSure) return false;
  if (wanted > std::min(kLimitMax, g_pool - t_left_to_writes - g_taken - more)) return true;
  if (g_taken + g_freed + more > g_pool) give_back();
  return false;
}
void book(Account* account, std::int64_t change) {
  if (account == nullptr) return;
  const std::int64_t before = account->fetch_add(change);
  const std::int64_t taken = of_pool(before + change) - of_pool(before);
  if (taken != 0) g_taken += taken;
  if (taken < 0) g_freed -= taken;
}
void* booked(Header* header, Account* account, int size) {
  *header = {account, size};
  book(account, header->cost());
  return header + 1;
}

void* allocate(int size) {
  Account* const account = own_account();
  if (own_stack_is_deep() || refuses(account, size)) return nullptr;
  auto* const header = static_cast<Header*>(g_lower.xMalloc(size + static_cast<int>(sizeof(Header))));
  return header != nullptr ? booked(header, account, size) : nullptr;
}
void release(void* memory) {
  if (memory == nullptr) return;
  static_cast<void>(own_stack_is_deep());
  Header* const header = header_of(memory);
  book(header->account, -header->cost());
  g_lower.xFree(header);
}
void* resize(void* memory, int size) {
  const Header before = *header_of(memory);
  if (own_stack_is_deep() || refuses(before.account, size - before.size)) return nullptr;
  auto* const header =
      static_cast<Header*>(g_lower.xRealloc(header_of(memory), size + static_cast<int>(sizeof(Header))));
  if (header == nullptr) return nullptr;
  book(before.account, -before.cost());
  return booked(header, before.account, size);
}
int size_of(void* memory) { return memory != nullptr ? static_cast<int>(header_of(memory)->size) : 0; }

}  // namespace

void limit_client_memory() {
  if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &g_lower) != SQLITE_OK) return;
  // Memory that was given back still counts for such a limit. So all threads share one heap, and use what the others have freed.
  if (base::limit_of_addresses() != INT64_MAX) ::mallopt(M_ARENA_MAX, 1);
  guard_client_stacks();
  g_pool = base::memory_of_process(base::Swap::kIgnored) / 2;
  sqlite3_mem_methods counting = g_lower;
  counting.xMalloc = allocate;
  counting.xFree = release;
  counting.xRealloc = resize;
  counting.xSize = size_of;
  sqlite3_config(SQLITE_CONFIG_MALLOC, &counting);
  // SQLite's own count has one mutex for all threads: a statement that allocates all the time would hold up all others.
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}

}  // namespace cli
