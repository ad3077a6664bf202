// See file.h.
#include "server/audit/file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "base/error_facts.h"
#include "base/os/descriptors.h"
#include "base/os/file_owner.h"
#include "base/text/c_locale.h"
#include "server/audit/entry.h"

namespace audit {
namespace {

using base::Code;
using base::Status;

// Root may write here for the node's user, so no link is followed. A named pipe must not block the open.
class OpenFile {
 public:
  OpenFile(const std::string& path, int flags)
      : fd_(base::open_tracked(path.c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY)) {}
  ~OpenFile() {
    if (fd_ >= 0) base::close_tracked(fd_);
  }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  [[nodiscard]] int fd() const { return fd_; }

 private:
  const int fd_;
};

base::Error error_at(const std::string& path, int number) {
  const Code code = number == ENOSPC || number == EDQUOT  ? Code::kFull
                    : number == EACCES || number == EPERM ? Code::kPermission
                                                          : Code::kIo;
  return base::make_error(code, "cannot write to " + path + ": " + base::errno_text(number));
}

base::Error foreign_file(const std::string& path) {
  return base::make_error(Code::kExists, path +
                                             " is a link, no regular file, or a file with other content, and stays as "
                                             "it is; move it away, or set audit_log to another path or to \"stderr\"");
}

bool is_ours(int fd, struct stat& info) {
  if (::fstat(fd, &info) != 0 || !S_ISREG(info.st_mode)) return false;
  std::array<char, kLineStart.size()> head{};
  const ssize_t size = ::pread(fd, head.data(), head.size(), 0);
  if (size < 0) return false;
  const std::string_view begun(head.data(), static_cast<std::size_t>(size));
  return kLineStart.starts_with(begun.substr(begun.starts_with('\n') ? 1 : 0));  // as after `echo > audit.log`
}

bool ends_inside_line(int fd, off_t size) {
  char last = '\n';
  return size > 0 && ::pread(fd, &last, 1, size - 1) == 1 && last != '\n';
}

// The lock keeps a second process from renaming the new file over the one that was just renamed.
Status rotate_if_full(const std::string& path) {
  struct stat named {};
  if (::lstat(path.c_str(), &named) != 0 || named.st_size < kFileSizeMax) return {};
  const OpenFile file(path, O_RDWR | O_APPEND);
  struct stat opened {};
  if (file.fd() < 0 || !is_ours(file.fd(), opened) || opened.st_size < kFileSizeMax) return {};
  if (::flock(file.fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) return {};
  if (::lstat(path.c_str(), &named) != 0 || named.st_ino != opened.st_ino) return {};
  const std::string old = path + ".old";
  if (::lstat(old.c_str(), &named) == 0 && !is_audit_file(old)) return foreign_file(old);
  return ::rename(path.c_str(), old.c_str()) == 0 ? Status() : error_at(old, errno);
}

// One write(2), so that the lines of several processes do not mix.
Status write_lines(const std::string& path, int fd, off_t size, std::string& lines) {
  const std::string text = (ends_inside_line(fd, size) ? "\n" : "") + lines;
  // With the room reserved, a full disk leaves no half line.
  if (::fallocate(fd, FALLOC_FL_KEEP_SIZE, size, static_cast<off_t>(text.size())) != 0 &&
      (errno == ENOSPC || errno == EDQUOT))
    return error_at(path, errno);
  const ssize_t written = ::write(fd, text.data(), text.size());
  if (written < 0) return error_at(path, errno);
  const std::size_t last_end = std::string_view(text).substr(0, static_cast<std::size_t>(written)).rfind('\n');
  if (last_end != std::string_view::npos) lines = text.substr(last_end + 1);
  if (!lines.empty()) return error_at(path, ENOSPC);
  return ::fdatasync(fd) == 0 ? Status() : error_at(path, errno);
}

std::string folder_of(const std::string& path) {
  const std::string folder = std::filesystem::path(path).parent_path();
  return folder.empty() ? "." : folder;
}

Status check_file(const std::string& path, const std::string& data_dir) {
  struct stat info {};
  if (::lstat(path.c_str(), &info) == 0) {
    if (S_ISREG(info.st_mode) && ::faccessat(AT_FDCWD, path.c_str(), R_OK | W_OK, AT_EACCESS) != 0)
      return error_at(path, errno);
    if (!S_ISREG(info.st_mode) || !is_audit_file(path)) return foreign_file(path);
  } else if (errno != ENOENT) {
    return error_at(path, errno);
  }
  const std::string folder = folder_of(path);
  if (::faccessat(AT_FDCWD, folder.c_str(), W_OK | X_OK, AT_EACCESS) == 0) return {};
  const int number = errno;
  std::error_code unknown;
  const auto whole = [&unknown](const std::string& each) {
    return std::filesystem::absolute(each + "/", unknown).lexically_normal();
  };
  if (number == ENOENT && whole(folder) == whole(data_dir)) return {};  // the first start creates it
  return base::make_error(Code::kConfig, error_at(folder, number).message + "; create the folder for the node's user" +
                                             (number == EROFS ? " (systemd: add it to ReadWritePaths=)" : ""));
}

}  // namespace

std::string path_of(const node::Config& config) {
  if (config.audit_log == "none" || config.audit_log == "stderr") return "";
  return config.audit_log.empty() ? config.data_dir + "/" + kFileName : config.audit_log;
}

bool is_audit_file(const std::string& path) {
  const OpenFile file(path, O_RDONLY);
  struct stat info {};
  return file.fd() >= 0 && is_ours(file.fd(), info);
}

Status check_path(const node::Config& config) {
  if (config.audit_log.empty() || path_of(config).empty()) return {};
  const Status usable = check_file(config.audit_log, config.data_dir);
  return usable ? usable : base::key_error(Code::kConfig, "audit_log", ": " + usable.error().message);
}

Status append(const std::string& path, const std::string& data_dir, std::string& lines) {
  HQL_TRY(rotate_if_full(path));
  const OpenFile file(path, O_RDWR | O_APPEND | O_CREAT);
  if (file.fd() < 0) return errno == ELOOP ? foreign_file(path) : error_at(path, errno);
  struct stat info {};
  if (!is_ours(file.fd(), info)) return foreign_file(path);
  base::give_to_owner_of(data_dir, file.fd());
  HQL_TRY(write_lines(path, file.fd(), info.st_size, lines));
  if (info.st_size != 0) return {};
  // Best effort, for the name of a new file: the folder may be writable and not readable.
  const OpenFile folder(folder_of(path) + "/.", O_RDONLY | O_DIRECTORY);
  if (folder.fd() >= 0) ::fsync(folder.fd());
  return {};
}

}  // namespace audit
