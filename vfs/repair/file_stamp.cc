// See file_stamp.h.
#include "vfs/repair/file_stamp.h"

#include <sys/stat.h>

#include <chrono>
#include <ctime>

namespace vfs {

pages::FileStamp stamp_of(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return {};
  const auto changed = std::chrono::seconds(info.st_ctim.tv_sec) + std::chrono::nanoseconds(info.st_ctim.tv_nsec);
  return {info.st_ino, static_cast<std::uint64_t>(info.st_size), static_cast<std::uint64_t>(changed.count())};
}

bool wait_past(std::uint64_t changed_ns) {
  constexpr int kLooksMax = 20;
  constexpr timespec kTry{0, 1'000'000};
  for (int i = 0; i < kLooksMax; ++i) {
    timespec now{};
    ::clock_gettime(CLOCK_REALTIME_COARSE, &now);
    const auto passed = std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
    if (static_cast<std::uint64_t>(passed.count()) > changed_ns) return true;
    ::nanosleep(&kTry, nullptr);  // tidy: allow(sleep) no event tells that this clock has moved
  }
  return false;
}

}  // namespace vfs
