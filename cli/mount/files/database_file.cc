// See database_file.h.
#include "cli/mount/files/database_file.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "cli/mount/files/database_handle.h"

namespace cli::mount {
namespace {

// An archiver opens a file right after its stat(). A later open may be meant to see a commit that came between them.
constexpr base::Micros kStatToOpenMax = 250 * base::kMillisecond;
constexpr base::Micros kStatMemory = 3600 * base::kSecond;
constexpr std::ptrdiff_t kStatSnapshotsMax = 16;  // each has a connection
constexpr std::size_t kStatsMax = 1024;
constexpr std::int64_t kBufferMax = 8192;  // of a buffered file, in the usual languages
constexpr std::size_t kSizesMax = 128;     // of a thread

std::atomic<ino_t> g_last_number = kOwnNumbers / 2;

}  // namespace

DatabaseFile::DatabaseFile(DatabaseFiles& files, const MappedPath& mapped)
    : all(files),
      database(mapped, files.settings.data_dir, files.settings.parameters(), files.settings.read_level()),
      local(database),
      number(++g_last_number) {}

bool DatabaseFile::is_missing() {
  if (is_touched) return false;
  const auto exists = database.exists(base::now() + base::kSecond);
  return exists && !*exists;
}

bool DatabaseFile::admits(uid_t user, const Place& place) {
  if (user == 0 || user == ::geteuid()) return true;
  const auto owner = base::owner_of(place.path().substr(0, place.path().rfind('/') + 1));
  if (owner && owner->user == user) return true;
  database.tell("user " + std::to_string(user) + " may not use it; give its folder to that user");
  return false;
}

void DatabaseFile::fill(const Requester& requester, const Extent& extent, ino_t inode, struct stat& info) const {
  info = {};
  info.st_ino = inode;
  info.st_nlink = 1;
  info.st_uid = requester.user;
  info.st_gid = requester.group;
  info.st_mode = S_IFREG | mode;
  info.st_size = extent.size;
  info.st_blocks = extent.size / 512;
  info.st_ctim = info.st_atim =
      info.st_mtim = {extent.changed_at / base::kSecond, extent.changed_at % base::kSecond * 1000};
}

// The thread may have waited for a process that it has started meanwhile.
bool DatabaseFile::is_current(const LastStat& last) const {
  return base::now() < last.at + kStatToOpenMax && writer_opened_at_ < last.at;
}

void DatabaseFile::LastStat::add(std::int64_t size) {
  std::erase(sizes, size);
  if (sizes.size() == kSizesMax) sizes.erase(sizes.begin());
  sizes.push_back(size);
}

DatabaseFile::LastStat& DatabaseFile::last_stat_of(pid_t thread) {
  if (stats_.size() >= kStatsMax && !stats_.contains(thread))
    stats_.erase(std::min_element(stats_.begin(), stats_.end(),
                                  [](const auto& a, const auto& b) { return a.second.at < b.second.at; }));
  return stats_[thread];
}

Extent DatabaseFile::stat_path(pid_t thread, ino_t& inode) {
  LocalView::SharedSnapshot snapshot = local.take(LocalView::Patience::kBrief);
  const Extent extent = Extent::of(snapshot);
  const base::MutexLock lock(mutex_);
  LastStat& last = last_stat_of(thread);
  // PHP's fopen() calls lstat(), and the program then reads as many bytes as filesize() gave before.
  if (last.snapshot != nullptr && last.snapshot->size != extent.size && is_current(last) &&
      !std::exchange(last.is_repeated, true) && !is_in_stat(thread))
    return Extent::of(last.snapshot);
  if (last.own_number != 0) inode = last.own_number;
  last = {base::now(), std::move(last.sizes)};
  last.add(extent.size);
  std::ptrdiff_t kept = 0;
  for (const auto& [other, each] : stats_) {
    if (each.snapshot == nullptr || snapshot == nullptr) continue;
    if (each.snapshot->version == snapshot->version && each.snapshot->is_fresh == snapshot->is_fresh)
      snapshot = each.snapshot;
    else
      ++kept;
  }
  if (kept < kStatSnapshotsMax && extent.size != 0) last.snapshot = std::move(snapshot);
  return extent;
}

void DatabaseFile::note_size(pid_t thread, std::int64_t size) {
  const base::MutexLock lock(mutex_);
  LastStat& last = last_stat_of(thread);
  if (last.snapshot == nullptr) last.at = base::now();
  last.is_used = false;
  last.add(size);
}

void DatabaseFile::note_own_number(pid_t thread, ino_t inode) {
  const base::MutexLock lock(mutex_);
  LastStat& last = last_stat_of(thread);
  last = {.at = base::now(), .sizes = std::move(last.sizes), .own_number = inode, .is_used = true};
}

// SQLite asks for the size of a new database, and a later look at the header reads as many bytes.
void DatabaseFile::forget_stat(pid_t thread) {
  const base::MutexLock lock(mutex_);
  if (const auto found = stats_.find(thread); found != stats_.end()) {
    LastStat& last = found->second;
    last = {.at = last.at, .sizes = std::move(last.sizes), .is_used = true};
    std::erase_if(last.sizes, [](std::int64_t size) { return size <= kBufferMax; });
  }
}

void DatabaseFile::note_write(base::Micros opened_at, pid_t process) {
  const base::MutexLock lock(mutex_);
  writer_opened_at_ = std::max(writer_opened_at_, opened_at);
  for (auto& [thread, last] : stats_)
    if (last.snapshot != nullptr && is_thread_of(thread, process)) last.has_process_written = true;
}

void DatabaseFile::note_copy(pid_t process, bool is_malformed) {
  const base::MutexLock lock(mutex_);
  if (is_malformed)
    failed_copiers_.insert(name_of_process(process));
  else if (!failed_copiers_.empty())
    failed_copiers_.erase(name_of_process(process));
}

bool DatabaseFile::has_malformed_copy() {
  const base::MutexLock lock(mutex_);
  return !failed_copiers_.empty();
}

// Node and Go ask for the size on one thread, and open the file on another.
LocalView::SharedSnapshot DatabaseFile::take_snapshot_for(pid_t thread, pid_t process) {
  LastStat* found = nullptr;
  for (auto& [other, last] : stats_) {
    if (last.snapshot == nullptr || !is_current(last)) continue;
    if (other == thread) return last.snapshot;
    if (!last.has_process_written && process != 0 && is_thread_of(other, process) &&
        (found == nullptr || last.at > found->at))
      found = &last;
  }
  return found != nullptr ? std::move(found->snapshot) : nullptr;
}

// SQLite merges the locks of all files with one inode number, in a process and in its forked children.
bool DatabaseFile::add(const std::shared_ptr<DatabaseHandle>& handle, pid_t thread) {
  const pid_t process = handle->process();
  base::MutexLock lock(mutex_);
  bool is_in_process = false;
  bool is_anywhere = false;
  for (const auto& [other, open] : opens_) {
    is_anywhere = is_anywhere || open.has_usual_number;
    is_in_process = is_in_process || (open.has_usual_number && (open.process == process || open.process == 0));
  }
  const bool is_free = !is_anywhere || (!is_in_process && !has_only_forked(process));
  opens_[handle.get()] = {handle, process, is_free};
  ToldSizes told;
  LocalView::SharedSnapshot snapshot = take_snapshot_for(thread, process);
  for (auto& [other, last] : stats_) {
    if (other == thread) {
      told.to_opener.insert(last.sizes.begin(), last.sizes.end());
      last = {.at = last.at, .sizes = std::move(last.sizes), .is_used = true};
    } else if (!last.is_used && last.sizes.back() > kBufferMax) {
      told.to_others.insert(last.sizes.back());
    }
  }
  lock.unlock();
  handle->connection().copy().follow_stats(std::move(told), std::move(snapshot));
  return is_free;
}

void DatabaseFile::remove(const DatabaseHandle& handle) {
  const base::MutexLock lock(mutex_);
  opens_.erase(&handle);
}

std::vector<std::shared_ptr<DatabaseHandle>> DatabaseFile::handles() {
  std::vector<std::shared_ptr<DatabaseHandle>> found;
  const base::MutexLock lock(mutex_);
  for (const auto& [key, open] : opens_)
    if (auto handle = open.handle.lock()) found.push_back(std::move(handle));
  return found;
}

void DatabaseFile::tick() {
  for (const auto& handle : handles()) handle->tick();
  for (const auto reads : {MountedDatabase::Reads::kAsConfigured, MountedDatabase::Reads::kLocal})
    database.idle(reads).close_unused();
  const base::Micros now = base::now();
  const base::MutexLock lock(mutex_);
  std::erase_if(stats_, [now](const auto& each) { return now >= each.second.at + kStatMemory; });
  for (auto& [thread, last] : stats_)
    if (now >= last.at + kStatToOpenMax) last.snapshot.reset();
}

std::shared_ptr<DatabaseFile> DatabaseFiles::get(const MappedPath& mapped) {
  const base::MutexLock lock(mutex_);
  std::shared_ptr<DatabaseFile>& file = files_[mapped.name];
  if (file == nullptr) file = std::make_shared<DatabaseFile>(*this, mapped);
  return file;
}

std::vector<std::shared_ptr<DatabaseFile>> DatabaseFiles::all() {
  std::vector<std::shared_ptr<DatabaseFile>> found;
  const base::MutexLock lock(mutex_);
  for (const auto& [name, file] : files_) found.push_back(file);
  return found;
}

// A pattern also matches the names of other files.
void DatabaseFiles::tick() {
  {
    const base::MutexLock lock(mutex_);
    std::erase_if(files_, [](const auto& each) {
      const MountedDatabase& database = each.second->database;
      return each.second.use_count() == 1 && database.mapped().is_member && !database.is_known_to_exist();
    });
  }
  for (const auto& file : all()) file->tick();
}

}  // namespace cli::mount
