// OpenFiles: the databases of a node whose files are open. Each of them costs about eight descriptors and 100 KB, so only so many stay open as the
// limit of descriptors allows. The ones that were not used for the longest time are put to rest (ARCHITECTURE 4, "At rest"). Any thread.
#pragma once

#include <cstddef>
#include <set>

#include "base/mutex.h"

namespace vfs {

class Database;

class OpenFiles {
 public:
  // Before files are opened, on a thread that may wait: lets those close that are on their way to rest, and waits for descriptors, at most for two
  // seconds.
  void make_room();
  // `database` has opened its files, and calls closed() before it is destroyed.
  void opened(Database& database);
  void closed(Database& database);
  // Whether so many are open that the next one should not be opened before somebody needs it.
  [[nodiscard]] bool many();
  template <class Visit>
  void for_each(const Visit& visit) {
    const base::MutexLock lock(mutex_);
    for (Database* const database : open_) visit(*database);
  }

 private:
  void put_some_to_rest(std::size_t max) REQUIRES(mutex_);

  base::Mutex mutex_;
  base::CondVar changed_;
  std::set<Database*> open_ GUARDED_BY(mutex_);
};

}  // namespace vfs
