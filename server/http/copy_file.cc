// See copy_file.h.
#include "server/http/copy_file.h"

#include <exception>
#include <string_view>

#include "base/file_names.h"
#include "base/os/posix_env.h"

namespace http {
namespace {

constexpr char kCopyPrefix[] = "http-copy-";

bool is_copy(std::string_view name) {
  const std::string_view prefix = kCopyPrefix;
  return name.starts_with(prefix) && base::is_decimal(base::without_journal_suffix(name.substr(prefix.size())));
}

}  // namespace

CopyFile::CopyFile(const std::string& data_dir)
    : path_(data_dir + "/" + kCopyPrefix + std::to_string(base::posix_env().random())) {}

CopyFile::~CopyFile() {
  try {
    for (const char* ending : {"", "-wal", "-shm", "-journal"})
      static_cast<void>(base::posix_env().remove(path_ + ending));
  } catch (const std::exception&) {  // no memory: the next start removes them
  }
}

void CopyFile::remove_all(const std::string& data_dir) {
  const auto names = base::posix_env().list(data_dir);
  if (!names) return;
  const std::string folder = data_dir + "/";
  for (const std::string& name : *names)
    if (is_copy(name)) static_cast<void>(base::posix_env().remove(folder + name));
}

}  // namespace http
