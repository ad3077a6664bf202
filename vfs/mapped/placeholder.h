// The text file that stands at a mapped path. Programs find that the path exists, and a SQLite without the extension fails on it with
// "file is not a database" (docs/internals/formats.md, "Mapped paths").
//
// Its size tells it from other files, so the extension need not open it: `hiqlite run` reports an open that has no excuse. No SQLite file
// has that size, because it is no multiple of 512. Any thread.
#pragma once

#include <sys/stat.h>
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "vfs/mapped/folder_lock.h"

namespace vfs {

enum class AtPath : std::uint8_t {
  kNothing,
  kEmpty,     // a file of 0 bytes
  kReserved,  // the placeholder of a database that nobody has written to yet
  kPlaceholder,
  kOther,
};

// Follows links.
AtPath look_at(const std::string& path);
inline bool is_missing(AtPath found) { return found == AtPath::kNothing || found == AtPath::kEmpty; }
// `tar x`, `git checkout` and `cp` remove or empty a file before they write its copy, perhaps in parts. The copy gets this long to arrive.
inline constexpr base::Micros kCopyWaitMax = 2 * base::kSecond;
// The file is missing, or too short for a placeholder.
bool is_incomplete(const std::string& path);
// Empty, unless the file is a placeholder that was cut short or got other line ends. Then it says so, and what to do.
std::string damage_of_placeholder(const std::string& path);
// The mount sets this bit on a reservation that it covers. That reservation becomes a placeholder without a rename.
inline constexpr mode_t kMountPointBit = S_ISVTX;
bool is_mount_point(const std::string& path);
// Makes such a reservation of an empty file, which keeps its inode and its locks. kExists: the file is not empty. kIo, kPermission.
base::Status reserve_in_place(int fd, const std::string& path, const std::string& database,
                              const std::string& data_dir);
// Tells `hiqlite run` that the last read of the placeholder was harmless. It sets the mode that the placeholder already has, while that is open
// for reading. inotify reports those events, and neither chmod nor touch makes them.
void excuse_read(const std::string& path);
// Waits a moment for a read_placeholder() or excuse_read() of another process in the folder of `path`. None begins while the lock is held.
FolderLock lock_reads(const std::string& path);
// How the names of the files begin that put_placeholder() renames to the path.
inline constexpr std::string_view kSparePrefix = ".hiqlite-";
inline constexpr std::string_view kSpareReservationPrefix = ".hiqlite-reserved-";
inline constexpr std::string_view kSpareRenewalPrefix = ".hiqlite-renewed-";  // replaces a reservation or a copy
inline constexpr std::string_view kSpareResetPrefix = ".hiqlite-reset-";

// What a placeholder stands for. A very long `data_dir` is cut off.
struct Origin {
  std::string database;
  std::string data_dir;
};
// Nothing: it is another text.
std::optional<Origin> parse_placeholder(std::string_view text);
// Nothing: the file is no placeholder. Ask before it is removed or replaced.
std::optional<Origin> read_placeholder(const std::string& path);

// Puts `kind`, kReserved or kPlaceholder, at `path` in one step. It does nothing if that is there, and never turns a placeholder into a
// reservation. `path` is no link. `mode`: that of a new file; one that replaces another has that one's.
// Root gives the file to the owner of the folder. kExists: another file is there. kIo, kPermission.
base::Status put_placeholder(const std::string& path, AtPath kind, const std::string& database,
                             const std::string& data_dir, mode_t mode = 0644);
// The same for a placeholder that `hiqlite run --allow-reset` puts back. Other launchers learn that no reset is due there.
base::Status put_placeholder_after_reset(const std::string& path, const std::string& database,
                                         const std::string& data_dir);
// Turns a copy of a placeholder at `path` into an original, so that it is reported once. The database exists. Needs fallocate() (original.h).
// True: the copy has replaced the placeholder that was put there. A deployment and a restore look alike, so the caller only warns.
// False also for a copy at a new path, or beside a copy of `data_dir`. kExists: the placeholder of another database has replaced it.
base::Result<bool> renew_copy(const std::string& path, const std::string& database, const std::string& data_dir);
// `options`: those that name the node in a command.
std::string replacement_warning(const std::string& path, const std::string& database, const std::string& options);

}  // namespace vfs
