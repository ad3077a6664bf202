// NodeFileUse: tells from inotify's events whether somebody treats the node's file of one database as a plain file.
// Programs learn its path from PRAGMA database_list. Pure; PathGuard uses it.
//
// - Our connections open the file for writing, also with mode=ro. A plain SQLite that only reads closes the -shm just before the file.
//   It opens the -wal just before the -shm, unlike ours. In a process with both kinds, SQLite closes our descriptors in between.
// - When the node drops or quarantines a database, `.sums` goes first.
#pragma once

#include <sys/inotify.h>

#include <cstdint>
#include <string_view>
#include <utility>

namespace cli {

class NodeFileUse {
 public:
  static constexpr std::uint32_t kWatched = IN_OPEN | IN_CLOSE | IN_DELETE | IN_MOVED_FROM;

  // `suffix`: "", "-wal", "-shm" or ".sums".
  void note(std::uint32_t mask, std::string_view suffix) {
    const bool is_removal = (mask & (IN_DELETE | IN_MOVED_FROM)) != 0;
    const bool follows_wal = std::exchange(follows_wal_, suffix == "-wal" && (mask & IN_OPEN) != 0);
    if (suffix == "-wal") return;
    if (suffix == ".sums") {
      if ((mask & IN_CLOSE) == 0) lacks_sums_ = is_removal;
    } else if (!suffix.empty()) {
      follows_shm_ = (mask & IN_CLOSE) != 0;
      if ((mask & IN_OPEN) != 0) is_plain_sqlite_ = follows_wal;
    } else if (is_removal) {
      was_removed_ = was_removed_ || !lacks_sums_;
    } else if ((mask & IN_OPEN) != 0 || ((mask & IN_CLOSE_WRITE) != 0 && !is_plain_sqlite_)) {
      follows_shm_ = false;
    } else if ((mask & IN_CLOSE_NOWRITE) != 0 && !follows_shm_) {
      was_read_ = true;
    }
  }
  [[nodiscard]] bool has_report() const { return was_read_ || was_removed_; }
  bool take_read() { return std::exchange(was_read_, false); }
  bool take_removal() { return std::exchange(was_removed_, false); }

 private:
  bool lacks_sums_ = false;
  bool follows_shm_ = false;      // the last event was a close of the -shm
  bool follows_wal_ = false;      // the last event was an open of the -wal
  bool is_plain_sqlite_ = false;  // the last one to open the -shm
  bool was_read_ = false;
  bool was_removed_ = false;
};

}  // namespace cli
