// LocalView: the snapshots of a database for everything but SQLite's transactions: stat(), and readers without locks. None needs
// a quorum once the database is known to exist. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>

#include "base/mutex.h"
#include "cli/mount/replayer.h"

namespace cli::mount {

inline constexpr char kIsNotFresh[] =
    "the file cannot be read, because the node is not known to have the last commit; try again";

class LocalView {
 public:
  // It must not outlive its MountedDatabase.
  class Snapshot {
   public:
    // Without a replayer it is that of a database that does not exist.
    Snapshot(std::unique_ptr<Replayer> replayer, base::Micros changed_at);

    // `out` gets shorter at the end of the file. Returns 0 or an errno.
    int read(std::int64_t offset, base::Bytes& out);

    const std::int64_t size;
    const std::uint64_t version;    // at least 2
    const base::Micros changed_at;  // by the wall clock: when the mount has first seen this version
    const bool is_fresh;            // as the launcher's --consistency asks

   private:
    base::Mutex mutex_;
    std::unique_ptr<Replayer> replayer_ GUARDED_BY(mutex_);
  };
  // Shared by the stat() that has taken it and the reader that follows.
  using SharedSnapshot = std::shared_ptr<Snapshot>;

  explicit LocalView(MountedDatabase& database) : database_(database) {}

  enum class Patience : std::uint8_t { kBrief, kLong };
  // Null: the node cannot say what it has.
  SharedSnapshot take(Patience patience);
  bool has_fresh(Patience patience) {
    const SharedSnapshot snapshot = take(patience);
    return snapshot != nullptr && snapshot->is_fresh;
  }

 private:
  MountedDatabase& database_;
  base::Mutex mutex_;
  base::Micros unfresh_at_ GUARDED_BY(mutex_) = 0;  // the last wait in vain
  std::uint64_t version_ GUARDED_BY(mutex_) = 0;
  base::Micros changed_at_ GUARDED_BY(mutex_) = 0;
};

// `out` is zeros, and gets shorter at `size`. `source` has a read_page() like that of Replayer.
template <class Source>
int read_by_pages(Source& source, std::int64_t offset, base::Bytes& out, std::int64_t size, std::int64_t page_size) {
  out.resize(static_cast<std::size_t>(std::clamp<std::int64_t>(size - offset, 0, std::ssize(out))));
  base::Bytes image;
  for (std::int64_t done = 0; done < std::ssize(out);) {
    const std::int64_t inside = (offset + done) % page_size;
    const std::int64_t length = std::min(page_size - inside, std::ssize(out) - done);
    if (source.read_page(static_cast<pages::PageNo>((offset + done) / page_size + 1), image) != 0) return kIoError;
    std::copy_n(image.begin() + inside, length, out.begin() + done);
    done += length;
  }
  return 0;
}

}  // namespace cli::mount
