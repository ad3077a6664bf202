// See database_handle.h.
#include "cli/mount/files/database_handle.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "cli/mount/files/file_system.h"
#include "cli/mount/program_memory.h"
#include "cli/run/child.h"

namespace cli::mount {
namespace {

using Type = FileLock::Type;

constexpr base::Micros kTurnMax = 10 * base::kSecond;
constexpr base::Micros kLockAfterCommitMax = 3 * base::kSecond;
constexpr base::Micros kEmptyReadMax = 10 * base::kSecond;
constexpr base::Micros kJudgeEveryMax = 60 * base::kSecond;
// The kernel copies no byte beyond the size that it knows.
constexpr std::int64_t kAnySize = std::int64_t{1} << 48;

std::size_t index_of(File file) { return static_cast<std::size_t>(file); }

// The -wal, -shm or -journal of a connection.
class SideHandle final : public Handle {
 public:
  SideHandle(std::shared_ptr<DatabaseHandle> database, File file) : database_(std::move(database)), file_(file) {}

  [[nodiscard]] bool is_cached() const override { return file_ == File::kIndex; }
  int read(std::int64_t offset, base::Bytes& out) override { return database_->connection().read(file_, offset, out); }
  int write(const Requester& requester, std::int64_t offset, base::ByteView bytes) override {
    return database_->write(file_, requester, offset, bytes);
  }
  int truncate(const Requester& requester, std::int64_t size) override {
    return database_->truncate(file_, requester, size);
  }
  int lock(const Requester& requester, const FileLock& lock, Waits) override {
    return database_->lock_for_sqlite(file_, requester, lock);
  }

 private:
  const std::shared_ptr<DatabaseHandle> database_;
  const File file_;
};

class SideNode final : public Node {
 public:
  SideNode(std::weak_ptr<DatabaseHandle> database, File file) : database_(std::move(database)), file_(file) {}

  int describe(const Requester& requester, struct stat& info) override {
    info = {};
    info.st_ino = kOwnNumbers + id;
    info.st_nlink = 1;
    info.st_uid = requester.user;
    info.st_gid = requester.group;
    info.st_mode = S_IFREG | 0600;
    info.st_size = file_ == File::kIndex ? SharedIndex::kSize : 0;
    return 0;
  }

  int stat(const Requester& requester, struct stat& info) override {
    const auto database = database_.lock();
    if (database == nullptr || database->hides_files_from(requester.thread)) return ENOENT;
    describe(requester, info);
    info.st_size = database->connection().extent(file_).size;
    return 0;
  }

  // A program that copies its folder only reads.
  int open(const Requester& requester, int flags, SharedHandle& handle) override {
    const auto database = database_.lock();
    if (database == nullptr || (flags & O_ACCMODE) != O_RDWR || database->hides_files_from(requester.thread))
      return ENOENT;
    if (!database->file().admits(requester.user, database->place())) return EACCES;
    handle = std::make_shared<SideHandle>(database, file_);
    return database->connection().open(file_);
  }

 private:
  const std::weak_ptr<DatabaseHandle> database_;
  const File file_;
};

}  // namespace

DatabaseHandle::DatabaseHandle(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place, pid_t process)
    : file_(std::move(file)),
      place_(std::move(place)),
      process_(process),
      opened_at_(base::now()),
      connection_(
          file_->database, file_->local,
          [this](std::size_t offset, base::ByteView bytes) {
            if (const SharedNode& index = nodes_[index_of(File::kIndex)]) store_in_cache(*index, offset, bytes);
          },
          [this](Need need) { return provide(need); }) {}

bool DatabaseHandle::provide(Need need) {
  claim_.reset();
  has_claim_ = need != Need::kNothing;
  if (need == Need::kNothing) return true;
  for (const File file : {File::kWal, File::kIndex, File::kJournal})
    if (nodes_[index_of(file)] == nullptr) nodes_[index_of(file)] = std::make_shared<SideNode>(weak_from_this(), file);
  claim_ = place_->claim(need, nodes_, locking_thread_);
  return has_claim_ = claim_ != nullptr;
}

int DatabaseHandle::checked(int error, pid_t thread) {
  if (error == kLostWrite || error == ENOSPC)
    file_->all.on_trouble(error == ENOSPC ? Trouble::kFullDisk : Trouble::kFailedWrite, file_->database, thread);
  return error;
}

int DatabaseHandle::write(File file, const Requester& requester, std::int64_t offset, base::ByteView bytes) {
  return checked(connection_.write(file, offset, bytes), requester.thread);
}

int DatabaseHandle::truncate(File file, const Requester& requester, std::int64_t size) {
  return checked(connection_.truncate(file, size), requester.thread);
}

void DatabaseHandle::end_write() {
  if (const pid_t writer = connection_.is_writing() ? 0 : writer_.exchange(0); writer != 0) {
    place_->locks().end_write(writer);
    file_->note_write(opened_at_, writer);
  }
}

int DatabaseHandle::lock_for_sqlite(File file, const Requester& requester, const FileLock& lock) {
  if (lock.type != Type::kUnlock) {
    locker_ = lock.process;
    locking_thread_ = requester.thread;
  }
  const bool begins_write = lock.type == Type::kExclusive && lock.process != 0 && writer_ == 0 &&
                            lock.start == (file == File::kDatabase ? FileLock::kReservedByte : FileLock::kWrite);
  if (begins_write && !place_->locks().begin_write(lock.process)) return EAGAIN;
  if (begins_write) writer_ = lock.process;
  if (begins_write && (file_->all.settings.paths.size() > 1 || file_->database.mapped().is_member) &&
      connection_.has_asked_for_journal())
    base::tell_once(
        "hiqlite: the program has asked for a rollback journal, but the mount uses WAL mode. A transaction that also "
        "writes an attached database commits each by itself");
  if (begins_write || file == File::kDatabase) file_->forget_stat(requester.thread);
  if (file == File::kDatabase && lock.start == FileLock::kSharedRange) place_->move_wal_aside(file_->database);
  const int error = checked(connection_.lock(file, lock), requester.thread);
  end_write();
  if (const base::Micros time = connection_.tick_at(); time != 0)
    file_->all.timer->post_at(time, [handle = weak_from_this()] {
      if (const auto found = handle.lock()) found->connection_.tick();
    });
  return error;
}

// SQLite's last unlock is one of the whole file. It leaves the program's own locks, which a plain file would lose.
int DatabaseHandle::lock(const Requester& requester, const FileLock& lock, Waits waits) {
  const bool unlocks_all = lock.type == Type::kUnlock && lock.start == 0 && lock.length == 0;
  if (lock.is_of_sqlite() || (unlocks_all && locker_ != 0)) return lock_for_sqlite(File::kDatabase, requester, lock);
  const int error = place_->locks().lock(requester, *this, lock, waits);
  if (error == 0 && lock.type != Type::kUnlock) connection_.copy().restart();
  return error;
}

// With a RESERVED lock of another connection, SQLite takes no journal on disk for a hot one.
int DatabaseHandle::test_lock(FileLock& lock) {
  if (!lock.is_of_sqlite()) return place_->locks().test(lock);
  lock.type = lock.start == FileLock::kReservedByte ? Type::kExclusive : Type::kUnlock;
  return 0;
}

int DatabaseHandle::flock(const Requester& requester, int operation) {
  const int error = place_->locks().flock(requester, *this, operation);
  if (error == 0 && (operation & LOCK_UN) == 0) connection_.copy().restart();
  return error;
}

int DatabaseHandle::flush(std::uint64_t owner) {
  place_->locks().flush(*this, owner, FileLocks::Scope::kOfHandle);
  connection_.end_locks_of(owner);
  end_write();
  const FileCopy::Outcome outcome = connection_.copy().outcome();
  if (outcome != FileCopy::Outcome::kNoCopy) file_->note_copy(process_, outcome == FileCopy::Outcome::kMalformed);
  if (outcome != FileCopy::Outcome::kMalformed) return 0;
  say(file_->database.mapped().given +
      ": the program has read only as many bytes as the file had before a commit, so its copy is malformed. Make the "
      "copy again, or use `hiqlite export`");
  return ESTALE;
}

void DatabaseHandle::release() {
  place_->locks().release(*this);
  file_->remove(*this);
  connection_.close();
  end_write();
}

// With locking_mode=EXCLUSIVE, SQLite reads its cache without any call.
void DatabaseHandle::tick() {
  connection_.copy().tick();
  const auto is_older = [](base::Micros since, base::Micros age) { return since != 0 && base::now() >= since + age; };
  if (is_older(connection_.needs_wal_since(), kTurnMax) && !is_stopped(locker_)) connection_.end_need_of_wal();
  if (is_older(connection_.keeps_lock_since(), kLockAfterCommitMax) && !is_stopped(locker_))
    file_->all.on_trouble(Trouble::kKeptLock, file_->database, locker_);
  if (is_older(connection_.reads_empty_since(), kLockAfterCommitMax) && !is_stopped(locker_)) judge_empty_read();
  if (is_older(connection_.reads_empty_since(), kEmptyReadMax))
    file_->database.tell(
        "a connection has kept its read lock for over 10 s, from before the database was created, and sees no commit. "
        "End its read; with locking_mode=EXCLUSIVE a read never ends");
}

// A long transaction makes the same calls, and may keep its snapshot. The program can still change the mode within it.
void DatabaseHandle::judge_empty_read() {
  const base::Micros since = connection_.reads_empty_since();
  const base::Micros now = base::now();
  if (since == 0 || now < judged_at_ + std::min(judged_at_ - since, kJudgeEveryMax)) return;
  if (const auto exists = file_->database.exists(now); !exists || !*exists) return;
  const pid_t process = locker_;
  const std::optional<bool> is_exclusive = has_exclusive_connection(process, place_->path());
  if (connection_.reads_empty_since() != since || (!is_exclusive && now < since + kEmptyReadMax)) return;
  judged_at_ = now;
  if (!is_exclusive)
    file_->database.tell(
        "the launcher cannot tell the locking mode of a long read; --lost-write strict ends such a reader");
  if (is_exclusive.value_or(file_->all.settings.lost_write == "strict"))
    file_->all.on_trouble(Trouble::kKeptLock, file_->database, process);
}

DatabaseNode::DatabaseNode(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place, ino_t number)
    : file_(std::move(file)), place_(std::move(place)), number_(number) {}

int DatabaseNode::stat_path(const Requester& requester, struct stat& info) {
  ino_t number = number_;
  const Extent extent = file_->stat_path(requester.thread, number);
  file_->fill(requester, extent, number, info);
  return 0;
}

ino_t DatabaseNode::number_for(pid_t thread) {
  const base::MutexLock lock(mutex_);
  if (own_number_for_ == -1 || !is_thread_of(thread, own_number_for_)) return number_;
  file_->note_own_number(thread, kOwnNumbers + id);
  return kOwnNumbers + id;
}

int DatabaseNode::stat(const Requester& requester, struct stat& info) {
  base::MutexLock lock(mutex_);
  const std::shared_ptr<DatabaseHandle> handle = handle_.lock();
  lock.unlock();
  if (handle == nullptr) return stat_path(requester, info);
  const Extent extent = handle->connection().extent(File::kDatabase);
  if (!handle->is_of_sqlite()) file_->note_size(requester.thread, extent.size);
  file_->fill(requester, extent, number_for(requester.thread), info);
  return 0;
}

int DatabaseNode::describe(const Requester& requester, struct stat& info) {
  file_->fill(requester, {kAnySize}, number_, info);
  return 0;
}

// Owner and times stay as they are.
int DatabaseNode::change(const Requester& requester, const Change& change) {
  if (!file_->admits(requester.user, *place_)) return EPERM;
  if (change.mode) file_->mode = *change.mode & 0777;
  return 0;
}

int DatabaseNode::truncate(const Requester& requester, std::int64_t size) {
  return size == 0 ? check_open(requester, O_TRUNC) : EPERM;
}

int DatabaseNode::access(const Requester& requester, int mask) {
  return mask == F_OK || ((mask & X_OK) == 0 && file_->admits(requester.user, *place_)) ? 0 : EACCES;
}

int DatabaseNode::space(struct statvfs& info) {
  return ::statvfs(file_->database.data_dir().c_str(), &info) == 0 ? 0 : errno;
}

int DatabaseNode::check_open(const Requester& requester, int flags) {
  if (!file_->admits(requester.user, *place_)) return EACCES;
  if ((flags & O_TRUNC) == 0 || Extent::of(file_->local.take(LocalView::Patience::kBrief)).size == 0) return 0;
  file_->database.tell(
      "the program overwrites the file, which would not be replicated; use `hiqlite import --replace --db NAME`");
  return EPERM;
}

int DatabaseNode::open(const Requester& requester, int flags, SharedHandle& handle) {
  if (const int error = check_open(requester, flags); error != 0) return error;
  // zip takes a failed read for the end of the file. SQLite must get its file without a quorum, and always sets O_CLOEXEC.
  if ((flags & O_ACCMODE) == O_RDONLY && !file_->local.has_fresh(LocalView::Patience::kBrief) &&
      (flags_of_open(requester.thread).value_or(O_CLOEXEC) & (O_CLOEXEC | O_CREAT)) == 0 &&
      !file_->local.has_fresh(LocalView::Patience::kLong))
    return file_->database.tell(kIsNotFresh), kIoError;
  file_->all.was_opened = true;
  const auto opened = std::make_shared<DatabaseHandle>(file_, place_, process_of(requester.thread));
  const bool has_usual_number = file_->add(opened, requester.thread);
  const base::MutexLock lock(mutex_);
  if (handle_.expired()) {  // else it is opened again, as by /dev/fd
    handle_ = opened;
    own_number_for_ = has_usual_number ? -1 : opened->process();
  }
  handle = opened;
  return 0;
}

}  // namespace cli::mount
