// See journal_file.h.
#include "cli/mount/journal_file.h"

#include <algorithm>

#include "cli/mount/replayer.h"
#include "vfs/image/wal_writer.h"
#include "vfs/snapshot/private_wal.h"

namespace cli::mount {

int JournalFile::read(std::int64_t offset, base::Bytes& out) {
  out.resize(static_cast<std::size_t>(std::clamp<std::int64_t>(size_ - offset, 0, std::ssize(out))));
  return out.empty() || vfs::read_exact(file_.get(), static_cast<std::uint64_t>(offset), out, "") ? 0 : kIoError;
}

int JournalFile::write(std::int64_t offset, base::ByteView bytes) {
  if (file_.get() < 0) {
    const auto opened = vfs::open_nameless_file(folder_);
    if (!opened) return opened.error().code == base::Code::kFull ? ENOSPC : kLostWrite;
    file_ = Descriptor(*opened);
  }
  const base::Status written = vfs::write_exact(file_.get(), static_cast<std::uint64_t>(offset), bytes, "");
  if (!written) return written.error().code == base::Code::kFull ? ENOSPC : kLostWrite;
  size_ = std::max(size_, offset + std::ssize(bytes));
  return 0;
}

void JournalFile::clear() {
  if (std::exchange(size_, 0) != 0 && ::ftruncate(file_.get(), 0) != 0) file_ = Descriptor();
}

}  // namespace cli::mount
