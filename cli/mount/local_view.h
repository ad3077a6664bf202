// LocalView: a database as this node has it now, for stat() and for the header that sqlite3_open() reads. Neither needs a quorum once
// the database is known to exist. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <ctime>
#include <optional>

#include "base/mutex.h"
#include "cli/mount/replayer.h"

namespace cli::mount {

class LocalView {
 public:
  explicit LocalView(MountedDatabase& database)
      : database_(database), replayer_(database, MountedDatabase::Reads::kLocal) {}

  // Nothing: there is no file. A database that is not known yet has a page, so it never looks empty.
  std::optional<std::int64_t> size();
  // When size() has first seen the present state.
  [[nodiscard]] timespec changed_at() const;
  // Empties `out` if the file is empty.
  void read_header(base::Bytes& out);

 private:
  MountedDatabase& database_;
  std::atomic<base::Micros> changed_at_ = 0;  // by the wall clock
  base::Mutex mutex_;
  Replayer replayer_ GUARDED_BY(mutex_);
  std::optional<std::uint64_t> state_ GUARDED_BY(mutex_);
};

}  // namespace cli::mount
