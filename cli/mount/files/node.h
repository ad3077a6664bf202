// Node and Handle: an inode of the mount, and one open of it. file_system.h passes the kernel's requests to them.
// Any thread. Methods return 0 or an errno; the defaults are those of a file that can do nothing.
#pragma once

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "cli/mount/file_lock.h"
#include "cli/mount/files/requester.h"

namespace cli::mount {

inline constexpr char kOtherDeviceAdvice[] =
    "a backup with --one-file-system or -x leaves it out, unless the command names it; name it, or drop that option";

enum class Waits : std::uint8_t { kNo, kYes };

class Handle {
 public:
  virtual ~Handle() = default;

  // Whether reads use the kernel's cache, which a shared mapping needs.
  [[nodiscard]] virtual bool is_cached() const { return false; }
  // `out` is zeros, and gets shorter at the end of the file.
  virtual int read(std::int64_t /*offset*/, base::Bytes& /*out*/) { return EBADF; }
  // The kernel reads the first bytes into its cache. It reads ahead, so the reads do not show where the requester stops.
  virtual void note_cached_read(const Requester&) {}
  virtual int write(const Requester&, std::int64_t /*offset*/, base::ByteView) { return EBADF; }
  virtual int truncate(const Requester&, std::int64_t /*size*/) { return EPERM; }
  virtual int allocate(int mode, std::int64_t /*offset*/, std::int64_t /*length*/) { return mode == 0 ? 0 : EINVAL; }
  virtual int sync() { return 0; }
  virtual int lock(const Requester&, const FileLock&, Waits) { return ENOLCK; }
  // Replaces `lock` by one that is in its way, or by an unlock.
  virtual int test_lock(FileLock& lock) { return lock.type = FileLock::Type::kUnlock, 0; }
  virtual int flock(const Requester&, int /*operation*/) { return ENOLCK; }
  // Each close() of each process, which ends the fcntl() locks of `owner`.
  virtual int flush(std::uint64_t /*owner*/) { return 0; }
  // After the last close().
  virtual void release() {}

  // Of a folder. `next`: the offset behind the entry. False: there is no room for it.
  using AddEntry = std::function<bool(const char* name, const struct stat&, std::int64_t next)>;
  virtual int list(std::int64_t /*offset*/, const AddEntry&) { return 0; }
};

// Both are shared with the kernel, and with the requests that are running.
using SharedHandle = std::shared_ptr<Handle>;
class Node;
using SharedNode = std::shared_ptr<Node>;

// Of chmod(), chown() and utimensat(). The defaults change nothing.
struct Change {
  std::optional<mode_t> mode = {};
  uid_t user = static_cast<uid_t>(-1);
  gid_t group = static_cast<gid_t>(-1);
  std::array<timespec, 2> times = {{{0, UTIME_OMIT}, {0, UTIME_OMIT}}};
};

class Node : public std::enable_shared_from_this<Node> {
 public:
  virtual ~Node() = default;

  const std::uint64_t id = next_id();  // the kernel's name for it

  virtual int stat(const Requester&, struct stat&) = 0;
  // For the kernel's new inode. The program never sees it.
  virtual int describe(const Requester& requester, struct stat& info) { return stat(requester, info); }
  virtual int change(const Requester&, const Change&) { return 0; }
  virtual int truncate(const Requester&, std::int64_t /*size*/) { return EPERM; }
  virtual int access(const Requester&, int /*mask*/) { return 0; }
  virtual int space(struct statvfs&) { return 0; }
  virtual int open(const Requester&, int /*flags*/, SharedHandle&) { return EACCES; }
  virtual int read_link(std::string&) { return EINVAL; }

  // --- of a folder ---
  virtual int look_up(const Requester&, const std::string& /*name*/, SharedNode&) { return ENOENT; }
  virtual int create(const Requester&, const std::string& /*name*/, int /*flags*/, mode_t, SharedNode&, SharedHandle&) {
    return EPERM;
  }
  // `target`: of a symbolic link.
  virtual int make(const Requester&, const std::string& /*name*/, mode_t, const char* /*target*/) { return EPERM; }
  virtual int link(const Requester&, const std::string& /*name*/, Node& /*file*/) { return EPERM; }
  // `flags`: of unlinkat(), and of renameat2().
  virtual int remove(const Requester&, const std::string& /*name*/, int /*flags*/) { return EPERM; }
  virtual int rename(const Requester&, const std::string& /*name*/, Node& /*new_folder*/,
                     const std::string& /*new_name*/, unsigned /*flags*/) {
    return EPERM;
  }

 private:
  static std::uint64_t next_id() {
    static std::atomic<std::uint64_t> last = 1;  // the root
    return ++last;
  }
};

}  // namespace cli::mount
