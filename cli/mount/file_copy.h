// FileCopy: what one open file shows to a reader that runs no transaction, such as `cp` (docs/internals/mount.md, "Copies").
// Its first read chooses one snapshot for all reads. That snapshot has the size that stat() has last told the reader.
// Any thread; methods return 0 or an errno.
#pragma once

#include <cstdint>
#include <set>

#include "base/mutex.h"
#include "cli/mount/local_view.h"

namespace cli::mount {

// What stat() shows.
struct Extent {
  std::int64_t size = 0;
  base::Micros changed_at = 0;

  // A database that is not known has a page, so it never looks empty.
  static Extent of(const LocalView::SharedSnapshot& snapshot) {
    return snapshot != nullptr ? Extent{snapshot->size, snapshot->changed_at} : Extent{4096, 0};
  }
};

// As SQLite does at the start of a transaction without a WAL.
inline bool is_read_of_counters(std::int64_t offset, const base::Bytes& out) {
  return offset == 24 && out.size() == 16;
}

// The sizes that stat() has given for the file.
struct ToldSizes {
  std::set<std::int64_t> to_opener;
  std::set<std::int64_t> to_others;  // such as another thread of a pool
};

class FileCopy {
 public:
  FileCopy(MountedDatabase& database, LocalView& local) : database_(database), local_(local) {}

  // `snapshot`: of the opener's stat() right before the open, or null.
  void follow_stats(ToldSizes sizes, LocalView::SharedSnapshot snapshot);
  Extent extent();
  // `out` is zeros, and gets shorter at the end of the file.
  int read(std::int64_t offset, base::Bytes& out);
  // The reader wants so many bytes, whatever its reads say. 0: that is not known.
  void note_whole_length(std::int64_t length);
  // Page 1 for a SQLite that has locked the file, and opens its WAL next. It needs no quorum.
  int read_first_page(base::Bytes& out);
  // The reader has taken a lock, so what follows must be fresh.
  void restart();
  // kMalformed: the reader has stopped at a size that the database had outgrown.
  enum class Outcome : std::uint8_t { kNoCopy, kComplete, kMalformed };
  Outcome outcome();
  // Frees a snapshot that was never read, because that keeps the node's WAL from restarting.
  void tick();

 private:
  int choose(std::int64_t offset, LocalView::Patience patience) REQUIRES(mutex_);
  void note_read(std::int64_t offset, std::int64_t wanted, base::Bytes& out) REQUIRES(mutex_);

  MountedDatabase& database_;
  LocalView& local_;
  base::Mutex mutex_;
  LocalView::SharedSnapshot snapshot_ GUARDED_BY(mutex_);
  base::Micros expires_at_ GUARDED_BY(mutex_) = 0;
  bool is_chosen_ GUARDED_BY(mutex_) = false;
  bool is_of_stat_ GUARDED_BY(mutex_) = false;          // and no fstat() has shown it yet
  bool may_be_sqlite_ GUARDED_BY(mutex_) = false;       // it has read the header as sqlite3_open() does
  std::uint64_t begun_version_ GUARDED_BY(mutex_) = 0;  // of the first bytes, while no snapshot is chosen
  ToldSizes told_ GUARDED_BY(mutex_);
  std::int64_t read_until_ GUARDED_BY(mutex_) = 0;    // without a gap
  std::int64_t last_wanted_ GUARDED_BY(mutex_) = 0;   // the length of the last read
  std::int64_t whole_length_ GUARDED_BY(mutex_) = 0;  // a told size, or 0
  bool is_at_told_size_ GUARDED_BY(mutex_) = false;   // the last read has reached one
};

}  // namespace cli::mount
