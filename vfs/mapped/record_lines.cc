// See record_lines.h.
#include "vfs/mapped/record_lines.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string_view>

#include "base/os/forked_mutex.h"
#include "base/os/posix_env.h"

namespace vfs {
namespace {

constexpr std::uint64_t kRecordBytesMax = std::uint64_t{64} << 20;
constexpr std::uint64_t kRecentBytes = 2048;

std::string read_range(const std::string& path, std::uint64_t from, std::uint64_t to) {
  base::Bytes bytes(to - std::min(from, to));
  const auto file = base::posix_env().open(path, base::OpenMode::kReadOnly);
  const auto size = file ? (*file)->read(from, bytes) : file.error();
  return std::string(base::text_of(bytes).substr(0, size ? *size : 0));
}

struct ParsedRecord {
  std::string file;
  ino_t inode = 0;
  std::uint64_t size = 0;                              // of the lines that were read
  std::string last_line = {};                          // read again each time, to notice an overwritten file
  std::multimap<std::string, std::string> rests = {};  // by the first two words

  // False: the file does not continue what was read.
  bool read_up_to(std::uint64_t file_size) {
    const std::string text = read_range(file, size - last_line.size(), file_size);
    if (!text.starts_with(last_line)) return false;
    std::size_t at = last_line.size();
    for (std::size_t end = text.find('\n', at); end != std::string::npos; end = text.find('\n', at)) {
      const std::string_view line = std::string_view(text).substr(at, end - at);
      const std::size_t words = std::min(line.find(' ', line.find(' ') + 1), line.size());
      rests.emplace(line.substr(0, words), line.substr(std::min(words + 1, line.size())));
      last_line.assign(line).push_back('\n');
      size += last_line.size();
      at = end + 1;
    }
    return true;
  }
};

struct KeptRecord {
  base::Mutex mutex;
  base::ForkedMutex in_child{mutex};
  std::unique_ptr<ParsedRecord> record GUARDED_BY(mutex);  // null while in use, so no child of a fork gets half of it
};

}  // namespace

std::vector<std::string> find_record_lines(const std::string& file, const std::string& kind,
                                           const std::string& database) {
  static KeptRecord* const kept = new KeptRecord;  // never destroyed
  const base::MutexLock lock(kept->mutex);
  std::unique_ptr<ParsedRecord> record = std::move(kept->record);
  struct stat info {};
  if (::stat(file.c_str(), &info) != 0) return {};
  const auto size = static_cast<std::uint64_t>(info.st_size);
  if (size > kRecordBytesMax) return {};
  if (record == nullptr || record->file != file || record->inode != info.st_ino || !record->read_up_to(size)) {
    record = std::make_unique<ParsedRecord>(ParsedRecord{file, info.st_ino});
    record->read_up_to(size);
  }
  std::vector<std::string> found;
  const std::string key = kind + " " + database;
  for (auto [at, end] = record->rests.equal_range(key); at != end; ++at) found.push_back(at->second);
  kept->record = std::move(record);
  return found;
}

bool has_recent_record_line(const std::string& file, const std::string& line) {
  struct stat info {};
  if (::stat(file.c_str(), &info) != 0) return false;
  const auto size = static_cast<std::uint64_t>(info.st_size);
  const std::uint64_t from = size - std::min(size, kRecentBytes + line.size());
  return ((from == 0 ? "\n" : "") + read_range(file, from, size)).find("\n" + line) != std::string::npos;
}

}  // namespace vfs
