// See memory_limit.h.
#include "base/os/memory_limit.h"

#include <sys/resource.h>
#include <sys/sysinfo.h>

#include <algorithm>
#include <cstdio>
#include <fstream>

namespace base {
namespace {

std::string limit_file_v1(std::string_view path) {
  return "/sys/fs/cgroup/memory" + std::string(path) + "/memory.limit_in_bytes";
}
std::string limit_file_v2(std::string_view path) { return "/sys/fs/cgroup" + std::string(path) + "/memory.max"; }

// Removes the first field and its separator from `text`.
std::string_view cut_field(std::string_view& text, char separator) {
  const std::string_view field = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(field.size() + 1, text.size()));
  return field;
}

// Of a cgroup. 0: none.
std::int64_t limit_in(const char* path) {
  long long limit = 0;
  if (std::FILE* const file = std::fopen(path, "re")) {
    if (std::fscanf(file, "%lld", &limit) != 1) limit = 0;  // "max"
    std::fclose(file);
  }
  return limit;
}

}  // namespace

std::set<std::string> memory_limit_files(std::string_view membership) {
  std::set<std::string> files = {limit_file_v1(""), limit_file_v2("")};
  while (!membership.empty()) {
    std::string_view line = cut_field(membership, '\n');
    cut_field(line, ':');
    const std::string controllers(cut_field(line, ':'));
    const bool is_v2 = controllers.empty();
    if (!is_v2 && ("," + controllers + ",").find(",memory,") == std::string::npos) continue;
    // A cgroup outside the cgroup namespace of this process is not mounted here.
    if (!line.starts_with('/') || (std::string(line) + "/").find("/../") != std::string::npos) continue;
    for (std::string_view path = line; path.size() > 1; path = path.substr(0, path.rfind('/')))
      files.insert(is_v2 ? limit_file_v2(path) : limit_file_v1(path));
  }
  return files;
}

std::int64_t limit_of_addresses() {
  rlim_t limit = INT64_MAX;
  for (const auto kind : {RLIMIT_AS, RLIMIT_DATA})
    if (rlimit space{}; ::getrlimit(kind, &space) == 0) limit = std::min(limit, space.rlim_cur);
  return static_cast<std::int64_t>(limit);
}

std::int64_t memory_of_process(Swap swap) {
  std::int64_t memory = limit_of_addresses();
  if (struct sysinfo machine{}; ::sysinfo(&machine) == 0) {
    const std::uint64_t units = std::uint64_t{machine.totalram} + (swap == Swap::kCounted ? machine.totalswap : 0);
    memory = std::min(memory, static_cast<std::int64_t>(units * machine.mem_unit));
  }
  std::string membership;
  std::getline(std::ifstream("/proc/self/cgroup"), membership, '\0');
  for (const std::string& path : memory_limit_files(membership))
    if (const std::int64_t limit = limit_in(path.c_str()); limit > 0) memory = std::min(memory, limit);
  return memory;
}

}  // namespace base
