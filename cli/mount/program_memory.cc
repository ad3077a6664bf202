// See program_memory.h.
#include "cli/mount/program_memory.h"

#include <sys/uio.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <sstream>
#include <string_view>

namespace cli::mount {
namespace {

constexpr std::uint64_t kSearchedMax = std::uint64_t{1} << 30;  // bytes of a process
constexpr std::size_t kSearchPart = 1 << 20;
constexpr std::size_t kPragmaMax = 64;

// `text` is in lower case.
bool has_exclusive_pragma(std::string_view text) {
  constexpr std::string_view kName = "locking_mode";
  for (std::size_t at = 0; (at = text.find(kName, at)) != std::string_view::npos;) {
    at += kName.size();
    const std::size_t value = text.find_first_not_of(" =('\"", at);
    if (value != at && value != std::string_view::npos && text.substr(value).starts_with("exclusive")) return true;
  }
  return false;
}

}  // namespace

std::string read_memory(pid_t thread, std::uint64_t address, std::size_t length) {
  std::string bytes(length, '\0');
  const iovec ours{bytes.data(), length};
  const iovec theirs{reinterpret_cast<void*>(address), length};  // NOLINT(performance-no-int-to-ptr)
  bytes.resize(static_cast<std::size_t>(std::max<ssize_t>(0, ::process_vm_readv(thread, &ours, 1, &theirs, 1, 0))));
  return bytes;
}

// The smallest mappings come first, because a large one is often only reserved.
bool asks_for_exclusive_mode(pid_t thread) {
  std::multimap<std::uint64_t, std::uint64_t> starts;  // by length
  std::ifstream maps("/proc/" + std::to_string(thread) + "/maps");
  for (std::string line; std::getline(maps, line);) {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    char dash = 0;
    std::string rights;
    std::istringstream(line) >> std::hex >> begin >> dash >> end >> rights;
    if (rights == "rw-p" || (rights == "r--p" && line.find(".so") == std::string::npos))
      starts.emplace(end - begin, begin);
  }
  std::uint64_t searched = 0;
  for (const auto& [length, begin] : starts)
    for (std::uint64_t at = 0; at < length && searched < kSearchedMax; at += kSearchPart) {
      const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(length - at, kSearchPart + kPragmaMax));
      std::string text = read_memory(thread, begin + at, size);
      searched += size;
      for (char& c : text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
      if (has_exclusive_pragma(text)) return true;
    }
  return false;
}

}  // namespace cli::mount
