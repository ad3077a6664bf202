// See copy_file.h.
#include "server/http/copy_file.h"

#include <fcntl.h>

#include <exception>
#include <string_view>

#include "base/checksum.h"
#include "base/file_names.h"
#include "base/os/descriptors.h"
#include "base/os/posix_env.h"

namespace http {
namespace {

constexpr char kCopyPrefix[] = "http-copy-";

bool is_copy(std::string_view name) {
  const std::string_view prefix = kCopyPrefix;
  return name.starts_with(prefix) && base::is_decimal(base::without_journal_suffix(name.substr(prefix.size())));
}

int open_directory(const std::string& path) { return base::open_tracked(path.c_str(), O_RDONLY | O_DIRECTORY); }

struct flock lock_of(std::string_view name, short type) {
  struct flock lock {};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  lock.l_start = static_cast<off_t>(base::xxh3(base::view_of(base::without_journal_suffix(name))) >> 2);
  lock.l_len = 1;
  return lock;
}

bool is_in_use(const std::string& data_dir, std::string_view name) {
  const int directory = open_directory(data_dir);
  if (directory < 0) return true;
  struct flock lock = lock_of(name, F_WRLCK);
  const bool is_locked = ::fcntl(directory, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
  base::close_tracked(directory);
  return is_locked;
}

}  // namespace

CopyFile::CopyFile(const std::string& data_dir)
    : path_(data_dir + "/" + kCopyPrefix + std::to_string(base::posix_env().random())),
      directory_(open_directory(data_dir)) {
  // Where a directory takes no locks, the transfer still works while the node does not restart.
  struct flock lock = lock_of(std::string_view(path_).substr(data_dir.size() + 1), F_RDLCK);
  if (directory_ >= 0) ::fcntl(directory_, F_OFD_SETLK, &lock);
}

CopyFile::~CopyFile() {
  try {
    for (const char* ending : {"", "-wal", "-shm", "-journal"})
      static_cast<void>(base::posix_env().remove(path_ + ending));
  } catch (const std::exception&) {  // no memory: the next start removes them
  }
  if (directory_ >= 0) base::close_tracked(directory_);
}

void CopyFile::remove_abandoned(const std::string& data_dir) {
  const auto names = base::posix_env().list(data_dir);
  if (!names) return;
  const std::string folder = data_dir + "/";
  for (const std::string& name : *names)
    if (is_copy(name) && !is_in_use(data_dir, name)) static_cast<void>(base::posix_env().remove(folder + name));
}

}  // namespace http
