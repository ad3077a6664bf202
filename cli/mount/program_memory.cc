// See program_memory.h.
#include "cli/mount/program_memory.h"

#include <fcntl.h>

#include <algorithm>
#include <climits>
#include <cstring>
#include <functional>
#include <map>
#include <sstream>
#include <string_view>

#include "cli/mount/files/requester.h"

namespace cli::mount {
namespace {

constexpr std::uint64_t kSearchedMax = std::uint64_t{1} << 30;  // bytes of a process
constexpr std::size_t kSearchPart = 1 << 20;
constexpr std::uint64_t kPage = 4096;
constexpr std::size_t kOverlap = 2 * kPage;
constexpr std::size_t kPagerMax = 320;  // bytes up to its pointer to the path
constexpr std::string_view kBeforePath{"\0\0\0\0", 4};
constexpr unsigned char kLastJournalMode = 5;
// Behind the Pager's first pointer. By the version it is eState or eLock, which are both 0 without a lock.
constexpr std::size_t kStateAt = 13;

std::string read_at(const Descriptor& memory, std::uint64_t address, std::size_t length) {
  std::string bytes(length, '\0');
  const ssize_t size = ::pread(memory.get(), bytes.data(), length, static_cast<off_t>(address));
  bytes.resize(static_cast<std::size_t>(std::max<ssize_t>(0, size)));
  return bytes;
}

// Shows the private memory in parts that overlap, until `visit` returns true. The smallest mappings come first, because a large one is
// often only reserved.
bool search(pid_t process, const Descriptor& memory,
            const std::function<bool(std::string&, std::uint64_t address)>& visit) {
  const Descriptor file = open_in_proc(process, "maps", O_RDONLY);
  std::string maps;
  for (std::string part; !(part = read_at(file, maps.size(), kPage)).empty();) maps += part;
  std::multimap<std::uint64_t, std::uint64_t> starts;  // by length
  std::istringstream lines(maps);
  for (std::string line; std::getline(lines, line);) {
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
      const auto size = static_cast<std::size_t>(std::min<std::uint64_t>(length - at, kSearchPart + kOverlap));
      searched += size;
      if (std::string text = read_at(memory, begin + at, size); visit(text, begin + at)) return true;
    }
  return false;
}

bool has_exclusive_pragma(std::string& text, std::uint64_t /*address*/) {
  constexpr std::string_view kName = "locking_mode";
  for (char& c : text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  for (std::size_t at = 0; (at = text.find(kName, at)) != std::string::npos;) {
    at += kName.size();
    const std::size_t value = text.find_first_not_of(" =('\"", at);
    if (value != at && value != std::string::npos && std::string_view(text).substr(value).starts_with("exclusive"))
      return true;
  }
  return false;
}

std::string pointer_to(std::uint64_t address, std::size_t width) {
  return {reinterpret_cast<const char*>(&address), width};
}

// A Pager begins with a pointer to its VFS, and the bytes exclusiveMode, journalMode and useJournal. It has a pointer to its path.
std::optional<bool> is_exclusive_pager(std::string_view pager, std::size_t width, std::uint64_t to_path) {
  if (pager.size() <= width + kStateAt) return std::nullopt;
  const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(pager[width + at]); };
  const bool is_pager = byte(0) <= 1 && byte(1) <= kLastJournalMode && byte(2) == 1 &&
                        pager.substr(0, kPagerMax).find(pointer_to(to_path, width)) != std::string_view::npos;
  return is_pager ? std::optional(byte(0) == 1 && byte(kStateAt) != 0) : std::nullopt;
}

// sqlite3PagerOpen() makes one block of less than a page: the Pager, its files, and the path. `block`: the bytes before that path.
std::optional<bool> is_exclusive_block(std::string_view block, std::uint64_t path_address) {
  for (const std::size_t width : {8U, 4U}) {
    // Since SQLite 3.32 they end with a pointer to the Pager, and four zeros. In WebAssembly, a pointer counts from the start of a page.
    const std::size_t gap = width + kBeforePath.size();
    if (block.size() < gap) continue;
    std::uint64_t pointer = 0;
    std::memcpy(&pointer, &block[block.size() - gap], width);
    if (const std::size_t length = (path_address - pointer) % kPage;
        block.ends_with(kBeforePath) && length <= block.size())
      if (const auto found = is_exclusive_pager(block.substr(block.size() - length), width, pointer + length))
        return found;
    // In any version, the database file repeats the pointer to the VFS.
    for (std::size_t length = path_address % width + 2 * width; length <= block.size(); length += width) {
      const std::string_view pager = block.substr(block.size() - length);
      const std::string_view vfs = pager.substr(0, width);
      if (const auto found = is_exclusive_pager(pager, width, path_address);
          found && vfs != pointer_to(0, width) && pager.find(vfs, width) != std::string_view::npos)
        return found;
    }
  }
  return std::nullopt;
}

}  // namespace

std::string read_memory(pid_t thread, std::uint64_t address, std::size_t length) {
  return read_at(open_in_proc(thread, "mem", O_RDONLY), address, length);
}

std::optional<std::string> path_at(pid_t thread, std::uint64_t address) {
  const Descriptor memory = open_in_proc(thread, "mem", O_RDONLY);
  if (memory.get() < 0) return std::nullopt;
  const std::string bytes = read_at(memory, address, PATH_MAX);
  return bytes.substr(0, bytes.find('\0'));
}

bool asks_for_exclusive_mode(pid_t thread) {
  return search(thread, open_in_proc(thread, "mem", O_RDONLY), has_exclusive_pragma);
}

// Behind a link or after chroot(), the process knows only the file's name as this one does.
std::optional<bool> has_exclusive_connection(pid_t process, const std::string& path) {
  const Descriptor memory = open_in_proc(process, "mem", O_RDONLY);
  if (memory.get() < 0) return std::nullopt;
  const std::string name = path.substr(path.rfind('/')) + '\0';
  std::optional<bool> by_path;
  std::optional<bool> by_name;
  search(process, memory, [&](std::string_view text, std::uint64_t address) {
    for (std::size_t hit = 0; (hit = text.find(name, hit)) != std::string_view::npos; hit += name.size()) {
      const std::size_t start = text.rfind('\0', hit) + 1;
      const std::size_t length = std::min<std::size_t>(start, kPage);
      const std::optional<bool> is_exclusive = is_exclusive_block(text.substr(start - length, length), address + start);
      std::optional<bool>& found = text.substr(start, hit + name.size() - 1 - start) == path ? by_path : by_name;
      if (is_exclusive) found = *is_exclusive || found.value_or(false);
    }
    return by_path.value_or(false);
  });
  if (by_path || by_name) return by_path ? by_path : by_name;
  return search(process, memory, has_exclusive_pragma) ? std::nullopt : std::optional(false);
}

}  // namespace cli::mount
