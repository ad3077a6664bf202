// Reads a data directory of Hiqlite, the Rust crate, and changes nothing in it. Any thread, blocking.
//
//   state_machine/db/<filename_db>   its database; the last commits may be in the -wal, also after a clean stop
//   state_machine/lock               exists from its start to a clean stop; without that stop the database cannot be trusted
//   logs/*.wal                       its Raft log (formats.h), which may be ahead of the database
//   logs/lock.hql                    locked with flock() while it runs
//   logs_cache/, state_machine_cache/   the same for its caches
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite_handle.h"

namespace exec {

// How far one node of Hiqlite has got. Indexes are those of its Raft log.
struct HiqlitePosition {
  std::uint64_t applied = 0;  // the last entry in its database
  std::uint64_t written = 0;  // the last entry that it knows of and that may change a database; at least `applied`
  std::uint64_t quorum = 0;   // directories of so many nodes know of all acknowledged writes; 0: it knows no cluster
};

class HiqliteDirectory {
 public:
  explicit HiqliteDirectory(std::string path) : path_(std::move(path)) {}
  // The directory in which `file` has the place of the database. Its path is empty for any other file.
  static HiqliteDirectory around(const std::string& file);

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] bool exists() const;
  [[nodiscard]] std::string database_folder() const { return path_ + "/state_machine/db"; }
  // Names in database_folder(). None: it has only caches. kPermission.
  [[nodiscard]] base::Result<std::vector<std::string>> databases() const;
  // The index of the last write in its log; 0: none. kCorrupt, kPermission.
  [[nodiscard]] base::Result<std::uint64_t> last_write() const;
  // `file`: the path of its database; "": it has none.
  // kRefused: Hiqlite runs, or was not stopped cleanly. kCorrupt, kPermission. Each error says how to go on.
  [[nodiscard]] base::Result<HiqlitePosition> position(const std::string& file) const;
  // kRefused, for a database that lacks entries up to `written`.
  [[nodiscard]] base::Error is_behind(std::uint64_t applied, std::uint64_t written) const;
  // The end of an error: how to get past all checks.
  [[nodiscard]] std::string way_around() const;

 private:
  [[nodiscard]] base::Status is_stopped() const;
  [[nodiscard]] base::Result<std::vector<std::string>> log_files() const;

  std::string path_;
};

// Opens a plain SQLite file that is to be imported, as open_connection() does. kArgument: it is an encrypted backup.
// The database in a data directory of Hiqlite is opened read-only, whatever `flags` say, and without a change to any file.
// It is refused as by position(), and if it lacks writes of its own log.
base::Result<base::Connection> open_for_import(const std::string& file, int flags, const std::string& what);

}  // namespace exec
