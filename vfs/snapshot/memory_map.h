// MemoryMap: PRAGMA mmap_size of one connection. The lower VFS maps the database file, and SQLite gets pointers to the pages that
// its snapshot has from there. The thread of the connection uses it.
#pragma once

#include "base/sqlite.h"

namespace vfs {

class MemoryMap {
 public:
  // `main`: the database file of the lower VFS.
  explicit MemoryMap(sqlite3_file* main) : main_(main) {}

  // SQLITE_FCNTL_MMAP_SIZE. The file of a forked child cannot be mapped, and answers 0.
  int set_limit(sqlite3_int64* limit) {
    if (*limit >= 0) limit_ = *limit;
    if (can_map()) return main_->pMethods->xFileControl(main_, SQLITE_FCNTL_MMAP_SIZE, limit);
    *limit = 0;
    return SQLITE_OK;
  }
  // The lower file was opened again.
  void restore_limit() {
    sqlite3_int64 limit = limit_;
    set_limit(&limit);
  }
  int fetch(sqlite3_int64 offset, int amount, void** out) {
    return can_map() ? main_->pMethods->xFetch(main_, offset, amount, out) : SQLITE_OK;
  }
  // Without a page, SQLite has found a new state. The mapping stays unless the size of the file has changed.
  int unfetch(sqlite3_int64 offset, void* page) {
    if (!can_map()) return SQLITE_OK;
    if (page == nullptr) {
      const sqlite3_int64 before = file_size_;
      if (main_->pMethods->xFileSize(main_, &file_size_) == SQLITE_OK && file_size_ == before) return SQLITE_OK;
    }
    return main_->pMethods->xUnfetch(main_, offset, page);
  }

 private:
  [[nodiscard]] bool can_map() const { return main_->pMethods->iVersion >= 3; }

  sqlite3_file* const main_;
  sqlite3_int64 limit_ = 0;
  sqlite3_int64 file_size_ = -1;
};

}  // namespace vfs
