// See virtual_place.h.
#include "cli/mount/files/virtual_place.h"

#include <fcntl.h>

#include <utility>

#include "base/os/posix_env.h"

namespace cli::mount {

class VirtualPlace::Names final : public Claim {
 public:
  Names(VirtualPlace& place, NodesOfFiles nodes) : place_(place), nodes_(std::move(nodes)) {
    const base::MutexLock lock(place_.mutex_);
    for (std::size_t file = 0; file < nodes_.size(); ++file)
      if (nodes_[file] != nullptr) place_.shown_[file] = nodes_[file];
  }
  Names(const Names&) = delete;
  Names& operator=(const Names&) = delete;

  ~Names() override {
    const base::MutexLock lock(place_.mutex_);
    for (std::size_t file = 0; file < nodes_.size(); ++file)
      if (place_.shown_[file] == nodes_[file]) place_.shown_[file] = nullptr;
    if (nodes_[static_cast<std::size_t>(File::kWal)] != nullptr) place_.end_turn();
  }

 private:
  VirtualPlace& place_;
  const NodesOfFiles nodes_;
};

std::unique_ptr<Place::Claim> VirtualPlace::claim(Need need, const NodesOfFiles& nodes, pid_t thread) {
  if (need == Need::kOpenJournal && journal_ == Journal::kNo)
    return file_->database.tell("it cannot be created in a folder that is not writable; make that writable"), nullptr;
  if (need == Need::kOpenWal) {
    if (!take_turn(base::now() + kTurnPatience)) return nullptr;
    const base::MutexLock lock(mutex_);
    opener_ = thread;
    next_open_ = File::kWal;
  }
  NodesOfFiles shown;
  for (const File file : {File::kWal, File::kIndex, File::kJournal})
    if (file == File::kJournal ? need == Need::kOpenJournal || need == Need::kDeleteJournal : need == Need::kOpenWal)
      shown[static_cast<std::size_t>(file)] = nodes[static_cast<std::size_t>(file)];
  for (std::size_t file = 0; file < shown.size(); ++file)
    if (shown[file] != nullptr) move_aside(file_->database, AT_FDCWD, path() + kSuffixes[file]);
  return std::make_unique<Names>(*this, shown);
}

SharedNode VirtualPlace::shown(File file) {
  const base::MutexLock lock(mutex_);
  return shown_[static_cast<std::size_t>(file)];
}

bool VirtualPlace::is_next_open(pid_t thread, File file) {
  const base::MutexLock lock(mutex_);
  return thread == opener_ && file == next_open_;
}

void VirtualPlace::note_open_of_wal() {
  const base::MutexLock lock(mutex_);
  next_open_ = File::kIndex;
}

}  // namespace cli::mount
