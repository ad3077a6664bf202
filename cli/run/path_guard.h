// PathGuard: keeps a placeholder at each mapped path while its database exists, and notices with inotify what goes round the extension.
// inotify names no process, and reports after the fact. Main thread; no method waits for the node.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "cli/run/mapped_path.h"

namespace cli {

class PathGuard {
 public:
  // `options`: config_option().
  PathGuard(const std::vector<MappedPath>& paths, std::string data_dir, std::string options);
  ~PathGuard();
  PathGuard(const PathGuard&) = delete;
  PathGuard& operator=(const PathGuard&) = delete;

  [[nodiscard]] int fd() const { return fd_; }  // readable: call read_events()
  // `existing`: the names of the databases that the node has. Follows switched links. Errors: those of check(); kIo, kPermission.
  base::Status update(const std::set<std::string>& existing);
  // Errors: those of check().
  base::Status read_events();
  // kRefused: a plain file has appeared, or a placeholder was deleted; that one is back. The program must not go on.
  base::Status check();
  // Says once for each placeholder that it was opened as a file, if that was before `until`.
  void report_opens(base::Micros until);

 private:
  struct Guarded {
    MappedPath mapped;
    std::string place;
    int watch = -1;
    bool exists = false;         // the database, and its placeholder was at `place`
    base::Micros opened_at = 0;  // not 0: the placeholder was opened, and no vfs::signal_use() has followed
    bool was_reported = false;   // that
    bool had_journal = false;    // SQLite has created a -journal or -wal beside it
  };
  base::Status follow(Guarded& guarded) const;
  base::Status check_one(Guarded& guarded) const;
  void note_event(int watch, std::uint32_t mask, const std::string& file);

  const std::string data_dir_;
  const std::string options_;
  const int fd_;
  std::vector<Guarded> guarded_;
};

}  // namespace cli
