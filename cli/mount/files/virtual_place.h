// VirtualPlace: a Place whose three names are in no folder on disk. Whoever answers for those names asks it. Any thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "cli/mount/files/database_file.h"

namespace cli::mount {

class VirtualPlace final : public Place {
 public:
  // kNo: SQLite could not delete a -journal, so it cannot create the database here.
  enum class Journal : std::uint8_t { kNo, kYes };
  VirtualPlace(const std::string& path, std::shared_ptr<DatabaseFile> file, Journal journal)
      : Place(path), file_(std::move(file)), journal_(journal) {}

  std::unique_ptr<Claim> claim(Need need, const NodesOfFiles& nodes, pid_t thread) override;
  // Null: no connection has claimed that name.
  SharedNode shown(File file);
  // For an open whose path is not known. The thread that has claimed the WAL opens the -wal, and then the -shm.
  bool is_next_open(pid_t thread, File file);
  void note_open_of_wal();

 private:
  class Names;

  const std::shared_ptr<DatabaseFile> file_;
  const Journal journal_;
  base::Mutex mutex_;
  NodesOfFiles shown_ GUARDED_BY(mutex_);
  pid_t opener_ GUARDED_BY(mutex_) = 0;
  File next_open_ GUARDED_BY(mutex_) = File::kWal;
};

}  // namespace cli::mount
