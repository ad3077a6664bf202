// See placeholder.h.
#include "vfs/mapped/placeholder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <tuple>

#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "vfs/mapped/original.h"
#include "vfs/mapped/path_record.h"

namespace vfs {
namespace {

constexpr off_t kPlaceholderSize = 997;
constexpr off_t kReservationSize = 991;
constexpr std::string_view kBeforeDatabase =
    "This file is a placeholder of hiqlite. It has no data, and a copy of it is no backup.\n"
    "It stands for the replicated database ";
constexpr std::string_view kBeforeDataDir = "\nThe node's data_dir: ";

std::string placeholder_text(AtPath kind, const std::string& database, const std::string& data_dir) {
  std::string text =
      std::string(kBeforeDatabase) + database + (kind == AtPath::kReserved ? ", which was still empty" : "") + ".\n\n" +
      "Use it:                hiqlite run [-c CONFIG] --db THIS_FILE -- PROGRAM\n" +
      "Copy the data:         hiqlite export [-c CONFIG] --db " + database + " -o copy.db\n" +
      "Get a plain file back: hiqlite leave [-c CONFIG] --db THIS_FILE\n\n" +
      "CONFIG is the configuration of the node, if it has one." + std::string(kBeforeDataDir) + data_dir + "\n";
  text.resize(static_cast<std::size_t>(kind == AtPath::kReserved ? kReservationSize : kPlaceholderSize) - 1, ' ');
  return text + "\n";
}

base::Error cannot_put(const std::string& path) {
  const bool denied = errno == EACCES || errno == EPERM || errno == EROFS;
  return base::make_error(denied            ? base::Code::kPermission
                          : errno == EEXIST ? base::Code::kExists
                                            : base::Code::kIo,
                          "cannot write the placeholder " + path + ": " + base::errno_text(errno) +
                              (denied ? "; make its folder writable" : ""));
}

// It is synced: after a power cut the path must not be an empty file, which SQLite would take for a new database.
base::Status write_spare(std::string& spare, const std::string& text, mode_t mode, const std::string& path) {
  const int fd = ::mkostemp(spare.data(), O_CLOEXEC);
  if (fd < 0) return cannot_put(path);
  base::give_to_owner_of(path.substr(0, path.rfind('/') + 1), fd);
  make_original(fd);
  errno = ENOSPC;  // if the write is short
  const bool whole = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  base::Status written = whole && ::fchmod(fd, mode) == 0 && ::fdatasync(fd) == 0 ? base::ok() : cannot_put(path);
  ::close(fd);
  if (!written) ::unlink(spare.c_str());
  return written;
}

// Not every file system can refuse to replace.
int rename_to_free(const std::string& from, const std::string& to) {
  const int rc = ::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE);
  return rc != 0 && (errno == EINVAL || errno == ENOSYS) ? ::link(from.c_str(), to.c_str()) : rc;
}

std::string_view spare_prefix(AtPath found, AtPath kind) {
  if (kind == AtPath::kReserved) return kSpareReservationPrefix;
  return is_missing(found) ? kSparePrefix : kSpareRenewalPrefix;
}

// kExists: `found` is kNothing, and somebody else was faster.
base::Status replace(const std::string& path, AtPath found, AtPath kind, const std::string& database,
                     const std::string& data_dir, mode_t mode, std::string_view prefix) {
  if (struct stat info{}; ::stat(path.c_str(), &info) == 0) mode = info.st_mode & 0777;
  std::string spare = path.substr(0, path.rfind('/') + 1) + std::string(prefix) + "XXXXXX";
  HQL_TRY(write_spare(spare, placeholder_text(kind, database, data_dir), mode, path));
  const bool is_marked = is_original(spare);
  const int rc = found == AtPath::kNothing ? rename_to_free(spare, path) : std::rename(spare.c_str(), path.c_str());
  base::Status put = rc == 0 ? base::ok() : cannot_put(path);
  ::unlink(spare.c_str());
  if (!put || kind != AtPath::kPlaceholder) return put;
  if (found == AtPath::kReserved)
    PathRecord(data_dir).set_new_original({database, path}, is_marked);
  else
    PathRecord(data_dir).set_originals({{database, path}}, is_marked);
  return put;
}

// A rename would detach the mounts on the file.
base::Status complete_in_place(const std::string& path, const std::string& database, const std::string& data_dir) {
  const std::string text = placeholder_text(AtPath::kPlaceholder, database, data_dir);
  const int fd = ::open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return cannot_put(path);
  const bool whole = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  base::Status written = whole && ::fdatasync(fd) == 0 ? base::ok() : cannot_put(path);
  ::close(fd);
  if (written) PathRecord(data_dir).set_new_original({database, path}, is_original(path));
  return written;
}

bool has_text(AtPath found) { return found == AtPath::kPlaceholder || found == AtPath::kReserved; }

void signal_excuse(const std::string& path) {
  const int fd = has_text(look_at(path)) ? ::open(path.c_str(), O_RDONLY | O_CLOEXEC) : -1;
  if (fd < 0) return;
  if (struct stat info{}; ::fstat(fd, &info) == 0) ::fchmod(fd, info.st_mode & 07777);
  ::close(fd);
}

}  // namespace

AtPath look_at(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return AtPath::kNothing;
  if (!S_ISREG(info.st_mode)) return AtPath::kOther;
  if (info.st_size == 0) return AtPath::kEmpty;
  if (info.st_size == kReservationSize) return AtPath::kReserved;
  return info.st_size == kPlaceholderSize ? AtPath::kPlaceholder : AtPath::kOther;
}

bool is_incomplete(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) != 0 ||
         (S_ISREG(info.st_mode) && info.st_size < kPlaceholderSize && info.st_size != kReservationSize);
}

std::string damage_of_placeholder(const std::string& path) {
  constexpr std::string_view kBeginning = kBeforeDatabase.substr(0, kBeforeDatabase.find('.'));
  if (look_at(path) != AtPath::kOther) return "";
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode) || info.st_size % 512 == 0)
    return "";  // a SQLite file has whole pages
  const auto bytes = base::read_file(base::posix_env(), path, 4 * kPlaceholderSize);
  if (!bytes || !base::text_of(*bytes).starts_with(kBeginning)) return "";
  return " is a damaged copy of a placeholder, as Git makes with other line ends. The database has its data; delete "
         "that file, and leave it out of deployments";
}

bool is_mount_point(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) == 0 && (info.st_mode & kMountPointBit) != 0;
}

base::Status reserve_in_place(int fd, const std::string& path, const std::string& database,
                              const std::string& data_dir) {
  struct stat info {};
  if (::fstat(fd, &info) != 0 || info.st_size != 0)
    return base::make_error(base::Code::kExists, path + " is another file");
  const std::string text = placeholder_text(AtPath::kReserved, database, data_dir);
  make_original(fd);
  errno = ENOSPC;  // if the write is short
  if (::fchmod(fd, (info.st_mode & 0777) | kMountPointBit) == 0 &&
      ::pwrite(fd, text.data(), text.size(), 0) == static_cast<ssize_t>(text.size()))
    return {};
  base::Error error = cannot_put(path);
  std::ignore = ::ftruncate(fd, 0);
  return error;
}

// A launcher knows an excuse by the order of its events, so those of two processes must not mix.
FolderLock lock_reads(const std::string& path) {
  constexpr base::Micros kOtherReadWait = base::kSecond;
  static std::atomic<base::Micros> patience{
      kOtherReadWait};  // 0 after a wait in vain: a program may lock its folder for good
  FolderLock lock(path.substr(0, path.rfind('/') + 1) + ".", patience);
  if (lock.has_other_holder()) patience = 0;
  return lock;
}

void excuse_read(const std::string& path) {
  if (!has_text(look_at(path))) return;
  const FolderLock lock = lock_reads(path);
  signal_excuse(path);
}

std::optional<Origin> parse_placeholder(std::string_view text) {
  const std::size_t name_end =
      std::min(text.find(".\n", kBeforeDatabase.size()), text.find(',', kBeforeDatabase.size()));
  const std::size_t label = text.find(kBeforeDataDir, name_end);
  if (!text.starts_with(kBeforeDatabase) || label == std::string_view::npos) return std::nullopt;
  const std::string_view rest = text.substr(label + kBeforeDataDir.size());
  return Origin{std::string(text.substr(kBeforeDatabase.size(), name_end - kBeforeDatabase.size())),
                std::string(rest.substr(0, rest.find('\n')))};
}

std::optional<Origin> read_placeholder(const std::string& path) {
  const FolderLock lock = lock_reads(path);
  const auto bytes = base::read_file(base::posix_env(), path, kPlaceholderSize);
  auto origin = bytes ? parse_placeholder(base::text_of(*bytes)) : std::nullopt;
  if (origin) signal_excuse(path);
  return origin;
}

base::Status put_placeholder(const std::string& path, AtPath kind, const std::string& database,
                             const std::string& data_dir, mode_t mode) {
  const AtPath found = look_at(path);
  if (found == kind || found == AtPath::kPlaceholder) return {};
  if (found == AtPath::kOther) return base::make_error(base::Code::kExists, path + " is another file");
  if (found == AtPath::kReserved && is_mount_point(path)) return complete_in_place(path, database, data_dir);
  const base::Status put = replace(path, found, kind, database, data_dir, mode, spare_prefix(found, kind));
  const bool was_second = !put && put.error().code == base::Code::kExists && look_at(path) != AtPath::kNothing;
  return was_second ? put_placeholder(path, kind, database, data_dir, mode) : put;
}

base::Status put_placeholder_after_reset(const std::string& path, const std::string& database,
                                         const std::string& data_dir) {
  const AtPath found = look_at(path);
  if (!is_missing(found)) return {};
  const base::Status put = replace(path, found, AtPath::kPlaceholder, database, data_dir, 0644, kSpareResetPrefix);
  return put || put.error().code == base::Code::kExists ? base::ok() : put;
}

base::Result<bool> renew_copy(const std::string& path, const std::string& database, const std::string& data_dir) {
  if (look_at(path) != AtPath::kPlaceholder || is_original(path)) return false;
  const std::optional<bool> had_original = PathRecord(data_dir).had_original(database, path);
  if (is_original(path)) return false;  // another process has renewed it meanwhile, and that is what the record says
  // Only its owner renews a copy that is not reported, because other users would lose their access.
  const auto owner = base::owner_of(path);
  if (!had_original.value_or(owner && owner->user == ::geteuid())) return false;
  if (const auto origin = had_original ? read_placeholder(path) : std::nullopt; origin && origin->database != database)
    return base::make_error(base::Code::kExists,
                            path + " was replaced by the placeholder of the database " + origin->database +
                                ", which has no data. The database " + database +
                                " is unchanged. Delete the file, and copy a database with VACUUM INTO");
  // In a read-only folder the copy stays, and is reported again.
  static_cast<void>(
      replace(path, AtPath::kPlaceholder, AtPath::kPlaceholder, database, data_dir, 0, kSpareRenewalPrefix));
  return had_original.has_value();
}

std::string replacement_warning(const std::string& path, const std::string& database, const std::string& options) {
  return path + " was replaced by a copy of a placeholder. That has not changed the database " + database +
         ", and is harmless after a deployment. A restore needs a SQLite file: hiqlite import" + options + " --db " +
         database + " --replace FILE";
}

}  // namespace vfs
