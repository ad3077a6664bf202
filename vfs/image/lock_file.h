// Files on which this process has OFD locks (fcntl F_OFD_SETLK), at the places where SQLite has its POSIX locks. The two kinds respect each other.
// An OFD lock belongs to the open file: it ends when the last descriptor of it is closed, in whichever process. So a forked child gives these
// descriptors up. Any thread.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/result.h"

namespace vfs {

// os_unix.c: PENDING_BYTE, SHARED_FIRST, SHARED_SIZE of the database; UNIX_SHM_BASE and UNIX_SHM_DMS of the -shm.
inline constexpr off_t kPendingByte = 0x40000000;
inline constexpr off_t kSharedFirst = kPendingByte + 2;
inline constexpr off_t kSharedSize = 510;
inline constexpr off_t kShmBase = 120;  // WAL_WRITE_LOCK, then CKPT, RECOVER, READ(0..4)
inline constexpr off_t kShmDeadMan = kShmBase + 8;

// Opens a file; `flags` as for open(2). The descriptor is O_CLOEXEC and never 0, 1 or 2, and the path does not end in a link. kIo;
// kFull: too many open files.
base::Result<int> open_lock_file(const std::string& path, int flags);
void close_lock_file(int fd);
// `type`: F_RDLCK, F_WRLCK, F_UNLCK. 0, or -1 and errno: EAGAIN or EACCES when another lock is in the way. Does not wait.
int set_lock(int fd, short type, off_t start, off_t size);

}  // namespace vfs
