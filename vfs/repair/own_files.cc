// See own_files.h.
#include "vfs/repair/own_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <tuple>

#include "base/log.h"
#include "base/text/c_locale.h"
#include "vfs/image/lock_file.h"
#include "vfs/image/wal_writer.h"
#include "vfs/repair/retired_file.h"

namespace vfs {
namespace {

// The database comes last: a connection that finds the new one also finds its -wal and -shm.
constexpr const char* kOwnSuffixes[] = {".sums", "-wal", "-shm", ""};

base::Status result_of_call(int rc, const char* what, const std::string& path) {
  if (rc == 0) return {};
  const int number = errno;
  return base::make_error(number == ENOSPC || number == EDQUOT ? base::Code::kFull : base::Code::kIo,
                          what + (" " + path) + ": " + base::errno_text(number));
}

}  // namespace

// --- names ----------------------------------------------------------------------------------------------------------------

OwnFiles::Known OwnFiles::known() {
  const base::MutexLock lock(mutex_);
  return known_;
}

void OwnFiles::remember(const FileIds& ids) {
  const Known now{ids, inode_at(path_ + ".sums").value_or(0), inode_at(parent() + "/lock").value_or(0)};
  const Version found = version();
  const base::MutexLock lock(mutex_);
  if (known_.ids.database != ids.database) written_ = found;
  known_ = now;
}

std::string OwnFiles::loss() {
  const Known own = known();
  const std::pair<const char*, std::uint64_t> files[] = {
      {"", own.ids.database}, {"-wal", own.ids.wal}, {"-shm", own.ids.shm}, {".sums", own.sums}};
  for (const auto& [suffix, inode] : files)
    if (const std::uint64_t found = inode_at(path_ + suffix).value_or(inode); found != inode)
      return path_ + suffix + (found == 0 ? " was deleted" : " was replaced");
  return {};
}

bool OwnFiles::database_has_its_name() { return inode_at(path_) == known().ids.database; }

bool OwnFiles::owns_directory() {
  return inode_at(parent()).value_or(0) != 0 && inode_at(parent() + "/lock") == known().lock;
}

// --- copies ---------------------------------------------------------------------------------------------------------------

OwnFiles::Fill OwnFiles::copy_of(int from, std::uint64_t size) {
  return [from, size](int to) -> base::Status {
    constexpr std::uint64_t kPartBytes = std::uint64_t{4} << 20;  // more unsynced data would delay the log's syncs
    base::Bytes part;
    for (std::uint64_t at = 0; at < size; at += kPartBytes) {
      if (at > 0) HQL_TRY(result_of_call(::fdatasync(to), "sync", "the copy"));
      part.resize(static_cast<std::size_t>(std::min(kPartBytes, size - at)));
      HQL_TRY(read_exact(from, at, part, "read the open file"));
      HQL_TRY(write_exact(to, at, part, "write the copy"));
    }
    return {};
  };
}

base::Status OwnFiles::make_directory() const {
  if (inode_at(params_.dir).value_or(0) != 0) return {};
  const char* const dir = params_.dir.c_str();
  HQL_TRY(result_of_call(::mkdir(dir, 0700), "create", params_.dir));
  struct stat above {};
  if (params_.group_reads && ::stat(parent().c_str(), &above) == 0 && ::chown(dir, ::geteuid(), above.st_gid) == 0)
    HQL_TRY(result_of_call(::chmod(dir, 02750), "set the mode of", params_.dir));
  return params_.env->sync_dir(parent());
}

base::Status OwnFiles::write_spare(const char* suffix, const Fill& fill) const {
  const std::string path = spare(suffix);
  HQL_ASSIGN(fd, open_lock_file(path, O_RDWR | O_CREAT | O_TRUNC));
  base::Status status = result_of_call(::fchmod(fd, params_.group_reads ? 0640 : 0600), "set the mode of", path);
  if (status && fill) status = fill(fd);
  if (status && fill) status = result_of_call(::fsync(fd), "sync", path);
  close_lock_file(fd);
  return status;
}

// Recovery finds that the blocks of hashes have no checksums, and hashes their pages again.
base::Status OwnFiles::write_spares(const Fill& database, const Fill& wal, const pages::SumsRecord& record) const {
  HQL_TRY(write_spare("", database));
  HQL_TRY(write_spare("-wal", wal));
  HQL_TRY(write_spare("-shm", nullptr));
  const std::string path = spare(".sums");
  ::unlink(path.c_str());
  HQL_ASSIGN(sums, pages::SumsFile::open(*params_.env, path));
  HQL_TRY(result_of_call(::truncate(path.c_str(), off_t{record.page_count} * 8), "extend", path));
  return sums->write_record(record);
}

// A copy has the bytes of its original. So recovery succeeds with any mix of them.
base::Status OwnFiles::rename_spares() {
  const FileIds own = known().ids;
  const std::string aside = path_ + ".set-aside-" + base::hex16(params_.env->random());
  const std::pair<const char*, std::uint64_t> files[] = {{"-journal", 0}, {"-wal", own.wal}, {"", own.database}};
  for (const auto& [suffix, inode] : files) {
    struct stat found {};
    if (::lstat((path_ + suffix).c_str(), &found) != 0 || found.st_ino == inode || found.st_size == 0) continue;
    HQL_TRY(params_.env->rename(path_ + suffix, aside + suffix));
    base::log_warn(path_ + suffix + " was not the node's file; it is now " + aside + suffix);
  }
  const RetiredFile retired(path_);
  for (const char* const suffix : kOwnSuffixes) HQL_TRY(params_.env->rename(spare(suffix), path_ + suffix));
  return params_.env->sync_dir(params_.dir);
}

base::Status OwnFiles::put_back(const Fill& database, const Fill& wal, const pages::SumsRecord& record) {
  HQL_TRY(make_directory());
  base::Status status = write_spares(database, wal, record);
  if (status) status = rename_spares();
  if (!status) {
    for (const char* const suffix : kOwnSuffixes) ::unlink(spare(suffix).c_str());
    return status;
  }
  remember(file_ids_at(path_).value_or(FileIds{}));
  const base::MutexLock lock(mutex_);
  suspect_ = true;  // without the node's -shm, no lock has kept plain programs from writing
  return {};
}

// --- writes in place ------------------------------------------------------------------------------------------------------

OwnFiles::Version OwnFiles::version() const {
  struct stat info {};
  std::ignore = ::lstat(path_.c_str(), &info);
  return {std::int64_t{info.st_mtim.tv_sec} * 1'000'000'000 + info.st_mtim.tv_nsec, info.st_size};
}

void OwnFiles::before_write() {
  const Version found = version();
  const base::MutexLock lock(mutex_);
  suspect_ = suspect_ || found != written_;
}

void OwnFiles::after_write() {
  const Version found = version();
  const base::MutexLock lock(mutex_);
  written_ = found;
}

bool OwnFiles::take_foreign_write() {
  const Version found = version();
  const base::MutexLock lock(mutex_);
  const bool has_settled = std::exchange(seen_, found) == found || found.second == written_.second;
  if (found == written_ ? !suspect_ : !has_settled) return false;
  written_ = found;
  suspect_ = false;
  return true;
}

bool OwnFiles::is_as_known() {
  const Version found = version();
  const base::MutexLock lock(mutex_);
  return !suspect_ && found == written_;
}

bool OwnFiles::has_foreign_write() {
  const base::MutexLock lock(mutex_);
  return suspect_;
}

}  // namespace vfs
