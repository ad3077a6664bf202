// See folders.h.
#include "cli/mount/folders.h"

#include <unistd.h>

#include <algorithm>

#include "base/os/file_owner.h"
#include "base/os/posix_env.h"

namespace cli::mount {
namespace {

// The kernel tells of a close() after that call has returned.
constexpr base::Micros kCloseDelayMax = 2 * base::kSecond;

}  // namespace

bool Folders::has_folder(std::uint64_t folder) const {
  const std::uint64_t serial = folder / databases_.size();
  return serial != 0 && serial <= last_serial_;
}

bool Folders::admits(std::uint64_t folder, uid_t user) {
  if (user == 0 || user == ::geteuid()) return true;
  const std::string& path = database_of(folder).shared.mapped().path;
  const auto owner = base::owner_of(path.substr(0, path.rfind('/') + 1));
  if (owner && owner->user == user) return true;
  database_of(folder).shared.tell("user " + std::to_string(user) + " may not use it; give its folder to that user");
  return false;
}

void Folders::note_stat(std::uint64_t inode) {
  const base::MutexLock lock(mutex_);
  std::uint64_t& highest = looked_at_[inode % looked_at_.size()];
  highest = std::max(highest, inode);
}

bool Folders::had_stat(std::uint64_t inode) {
  const base::MutexLock lock(mutex_);
  return looked_at_[inode % looked_at_.size()] >= inode;
}

bool Folders::has_own_inode(std::uint64_t folder) {
  const base::MutexLock lock(mutex_);
  const auto found = connections_.find(folder);
  return found != connections_.end() && found->second.inode == Inode::kOwn;
}

int Folders::open(std::uint64_t folder, Inode inode, SharedIndex::Store store) {
  Database& database = database_of(folder);
  const base::Micros deadline = base::now() + kCloseDelayMax;
  bool is_free = false;
  {
    const base::MutexLock lock(mutex_);
    while (connections_.contains(folder) && base::now() < deadline) closed_.wait_until(mutex_, deadline);
    is_free = connections_.try_emplace(folder).second;
  }
  if (is_free) {
    database.was_opened = true;
    auto connection = std::make_shared<Connection>(database.shared, database.local, std::move(store));
    const base::MutexLock lock(mutex_);
    connections_[folder] = {std::move(connection), inode};
    return 0;
  }
  database.shared.tell(
      "the program has resolved this link, and opens the result twice, which the mount cannot serve. Let it open the "
      "path as it is, or run a dynamically linked build without --mount");
  return EBUSY;
}

void Folders::close(std::uint64_t folder) {
  std::shared_ptr<Connection> connection = find(folder);
  if (connection != nullptr) connection->close();
  const base::MutexLock lock(mutex_);
  connections_.erase(folder);
  closed_.notify_all();
}

std::shared_ptr<Connection> Folders::find(std::uint64_t folder) {
  const base::MutexLock lock(mutex_);
  const auto found = connections_.find(folder);
  return found != connections_.end() ? found->second.connection : nullptr;
}

std::set<const MountedDatabase*> Folders::with_read_lock_since(base::Micros time) {
  std::set<const MountedDatabase*> found;
  const base::MutexLock lock(mutex_);
  for (const auto& [folder, open] : connections_)
    if (const base::Micros since = open.connection ? open.connection->read_lock_since() : 0;
        since != 0 && since <= time)
      found.insert(&database_of(folder).shared);
  return found;
}

}  // namespace cli::mount
