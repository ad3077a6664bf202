// See cgroup.h.
#include "cli/serve/cgroup.h"

#include <algorithm>

namespace cli {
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

}  // namespace cli
