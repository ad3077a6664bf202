// See program_memory.h.
#include "cli/mount/program_memory.h"

#include <sys/uio.h>

#include <algorithm>
#include <fstream>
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

bool asks_for_exclusive_mode(pid_t thread) {
  std::ifstream maps("/proc/" + std::to_string(thread) + "/maps");
  std::uint64_t searched = 0;
  for (std::string line; searched < kSearchedMax && std::getline(maps, line);) {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    char dash = 0;
    std::string rights;
    std::istringstream(line) >> std::hex >> begin >> dash >> end >> rights;
    if (rights != "rw-p" && (rights != "r--p" || line.find(".so") != std::string::npos)) continue;
    for (; begin < end && searched < kSearchedMax; begin += kSearchPart, searched += kSearchPart) {
      std::string text = read_memory(thread, begin, std::min<std::uint64_t>(end - begin, kSearchPart + kPragmaMax));
      for (char& c : text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
      if (has_exclusive_pragma(text)) return true;
    }
  }
  return false;
}

}  // namespace cli::mount
