// See process.h.
#include "server/api/admin/process.h"

#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace http {

// The second number of /proc/self/statm.
std::uint64_t resident_bytes() {
  std::array<char, 256> text{};
  std::FILE* const file = std::fopen("/proc/self/statm", "re");
  if (file == nullptr) return 0;
  const bool read = std::fgets(text.data(), text.size(), file) != nullptr;
  std::fclose(file);
  const char* const second = read ? std::strchr(text.data(), ' ') : nullptr;
  const std::uint64_t pages = second != nullptr ? std::strtoull(second, nullptr, 10) : 0;
  return pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

double processor_seconds() {
  rusage usage{};
  if (::getrusage(RUSAGE_SELF, &usage) != 0) return 0;
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

}  // namespace http
