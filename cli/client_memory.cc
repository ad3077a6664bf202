// See client_memory.h. SQLite's own sqlite3_hard_heap_limit64() would fail whoever comes next, the node's own work too. So each allocation of a
// thread that runs SQL of clients knows its thread, and only that thread is refused more.
#include "cli/client_memory.h"

#include <pthread.h>
#include <sqlite3.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdio>
#include <string_view>

namespace cli {
namespace {

constexpr std::int64_t kLimitMax = std::int64_t{1} << 30;  // a value of 256 MiB and some copies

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
std::int64_t g_limit = kLimitMax;

// Of this thread, if it is a lane that runs statements of others (exec/executor.cc, exec/scratch.cc, http/sql_readers.cc). It is never freed, because
// others may free what the thread has allocated.
Account* own_account() {
  thread_local Account* const account = [] {
    char name[16] = {};
    ::pthread_getname_np(::pthread_self(), name, sizeof name);
    const std::string_view lane = name;
    return lane == "hql-exec" || lane == "hql-scratch" || lane == "hql-http-sql" ? new Account(0) : nullptr;
  }();
  return account;
}

Header* header_of(void* memory) { return static_cast<Header*>(memory) - 1; }
bool refuses(const Account* account, std::int64_t more) { return account != nullptr && *account + more > g_limit; }
void* booked(Header* header, Account* account, int size) {
  *header = {account, size};
  if (account != nullptr) *account += header->cost();
  return header + 1;
}

void* allocate(int size) {
  Account* const account = own_account();
  if (refuses(account, size)) return nullptr;
  auto* const header = static_cast<Header*>(g_lower.xMalloc(size + static_cast<int>(sizeof(Header))));
  return header != nullptr ? booked(header, account, size) : nullptr;
}
void release(void* memory) {
  if (memory == nullptr) return;
  Header* const header = header_of(memory);
  if (header->account != nullptr) *header->account -= header->cost();
  g_lower.xFree(header);
}
void* resize(void* memory, int size) {
  const Header before = *header_of(memory);
  if (refuses(before.account, size - before.size)) return nullptr;
  auto* const header =
      static_cast<Header*>(g_lower.xRealloc(header_of(memory), size + static_cast<int>(sizeof(Header))));
  if (header == nullptr) return nullptr;
  if (before.account != nullptr) *before.account -= before.cost();
  return booked(header, before.account, size);
}
int size_of(void* memory) { return memory != nullptr ? static_cast<int>(header_of(memory)->size) : 0; }

// Of a container. 0: none.
std::int64_t limit_in(const char* path) {
  long long limit = 0;
  if (std::FILE* const file = std::fopen(path, "re")) {
    if (std::fscanf(file, "%lld", &limit) != 1) limit = 0;  // "max"
    std::fclose(file);
  }
  return limit;
}

// What this process may use at most.
std::int64_t memory_of_process() {
  std::int64_t memory = std::int64_t{::sysconf(_SC_PHYS_PAGES)} * ::sysconf(_SC_PAGESIZE);
  for (const auto kind : {RLIMIT_AS, RLIMIT_DATA})
    if (rlimit space{}; ::getrlimit(kind, &space) == 0 && space.rlim_cur != RLIM_INFINITY)
      memory = std::min(memory, static_cast<std::int64_t>(space.rlim_cur));
  for (const char* const path : {"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"})
    if (const std::int64_t limit = limit_in(path); limit > 0) memory = std::min(memory, limit);
  return memory;
}

}  // namespace

void limit_client_memory() {
  if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &g_lower) != SQLITE_OK) return;
  g_limit = std::min(kLimitMax, memory_of_process() / 4);
  sqlite3_mem_methods counting = g_lower;
  counting.xMalloc = allocate;
  counting.xFree = release;
  counting.xRealloc = resize;
  counting.xSize = size_of;
  sqlite3_config(SQLITE_CONFIG_MALLOC, &counting);
}

}  // namespace cli
