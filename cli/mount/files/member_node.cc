// See member_node.h.
#include "cli/mount/files/member_node.h"

#include <fcntl.h>

#include <utility>

#include "base/os/posix_env.h"
#include "cli/mount/files/database_handle.h"
#include "cli/run/database_header.h"
#include "vfs/lock/busy_wait.h"
#include "vfs/mapped/placeholder.h"

namespace cli::mount {
namespace {

constexpr base::Micros kImportLook = 50 * base::kMillisecond;

class MemberNode final : public DatabaseNode {
 public:
  MemberNode(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place, std::shared_ptr<PlainNode> plain)
      : DatabaseNode(std::move(file), std::move(place), plain->number()), plain_(std::move(plain)) {}

  // SQLite takes the inode number of its file before its first lock.
  int stat(const Requester& requester, struct stat& info) override {
    if (is_database()) return DatabaseNode::stat(requester, info);
    const int error = plain_->stat(requester, info);
    info.st_ino = number_for(requester.thread);
    return error;
  }
  int describe(const Requester& requester, struct stat& info) override { return plain_->stat(requester, info); }
  int change(const Requester& requester, const Change& change) override {
    return is_database() ? DatabaseNode::change(requester, change) : plain_->change(requester, change);
  }
  int truncate(const Requester& requester, std::int64_t size) override {
    return is_database() ? DatabaseNode::truncate(requester, size) : plain_->truncate(requester, size);
  }
  int access(const Requester& requester, int mask) override { return plain_->access(requester, mask); }

  int open(const Requester& requester, int flags, SharedHandle& handle) override {
    if (is_database()) return DatabaseNode::open(requester, flags, handle);
    const bool may_be_sqlite = (flags & O_ACCMODE) != O_WRONLY && (flags & (O_TRUNC | O_APPEND | O_EXCL)) == 0;
    if (may_be_sqlite && (flags & O_ACCMODE) == O_RDWR && is_template()) return await_import(requester);
    SharedHandle plain;
    if (const int error = plain_->open(requester, flags, plain); error != 0) return error;
    SharedHandle database;
    const bool is_undecided =
        may_be_sqlite && state() == vfs::AtPath::kEmpty && DatabaseNode::open(requester, flags, database) == 0;
    handle = !is_undecided ? plain
                           : std::make_shared<Undecided>(std::static_pointer_cast<MemberNode>(shared_from_this()),
                                                         std::move(plain), std::move(database));
    return 0;
  }

 private:
  // The program's own locks stay on the file on disk, which keeps its inode.
  class Undecided final : public Handle {
   public:
    Undecided(std::shared_ptr<MemberNode> node, SharedHandle plain, SharedHandle database)
        : node_(std::move(node)), plain_(std::move(plain)), database_(std::move(database)) {}

    int read(std::int64_t offset, base::Bytes& out) override { return chosen().read(offset, out); }
    int write(const Requester& requester, std::int64_t offset, base::ByteView bytes) override {
      return chosen().write(requester, offset, bytes);
    }
    int truncate(const Requester& requester, std::int64_t size) override { return chosen().truncate(requester, size); }
    int allocate(int mode, std::int64_t offset, std::int64_t length) override {
      return chosen().allocate(mode, offset, length);
    }
    int sync() override { return chosen().sync(); }

    int lock(const Requester& requester, const FileLock& lock, Waits waits) override {
      if (lock.is_of_sqlite() && !node_->become_database()) return EAGAIN;
      if (lock.is_of_sqlite()) is_sqlite_ = true;
      return (is_sqlite_ ? database_ : plain_)->lock(requester, lock, waits);
    }
    int test_lock(FileLock& lock) override { return (is_sqlite_ ? database_ : plain_)->test_lock(lock); }
    int flock(const Requester& requester, int operation) override { return plain_->flock(requester, operation); }
    int flush(std::uint64_t owner) override { return is_sqlite_ ? database_->flush(owner) : plain_->flush(owner); }
    void release() override {
      plain_->release();
      database_->release();
    }

   private:
    Handle& chosen() { return node_->is_database() ? *database_ : *plain_; }

    const std::shared_ptr<MemberNode> node_;
    const SharedHandle plain_;
    const SharedHandle database_;
    std::atomic<bool> is_sqlite_ = false;
  };

  vfs::AtPath state() { return vfs::look_at(path_of(plain_->file())); }

  // A local file may have the size of a reservation, but not its mode too.
  bool is_database() {
    if (is_database_) return true;
    const vfs::AtPath found = state();
    return is_database_ = (found == vfs::AtPath::kReserved || found == vfs::AtPath::kPlaceholder) &&
                          vfs::is_mount_point(path_of(plain_->file()));
  }

  bool is_template() {
    const std::string path = path_of(plain_->file());
    return has_whole_pages(path) && !database_header(path).empty();
  }

  bool become_database() {
    static base::Mutex deciding;
    const base::MutexLock lock(deciding);
    if (is_database()) return true;
    const Descriptor file(::open(path_of(plain_->file()).c_str(), O_WRONLY | O_CLOEXEC));
    const MountedDatabase& database = file_->database;
    const base::Status reserved =
        vfs::reserve_in_place(file.get(), place_->path(), database.mapped().name, database.data_dir());
    if (!reserved) database.tell(reserved.error().message);
    return is_database();
  }

  // The launcher moves the file away, or kills the program. The kernel then looks the name up again.
  // The wait must not open the file: the import would take that for another user.
  int await_import(const Requester& requester) {
    struct stat ours {};
    ::fstat(plain_->file().get(), &ours);
    for (struct stat found{}; !is_dying(requester.thread); vfs::pause_for(kImportLook))
      if (::lstat(place_->path().c_str(), &found) != 0 || found.st_ino != ours.st_ino ||
          !has_whole_pages(place_->path()))
        break;
    return ESTALE;
  }

  const std::shared_ptr<PlainNode> plain_;
  std::atomic<bool> is_database_ = false;
};

}  // namespace

SharedNode make_member_node(std::shared_ptr<DatabaseFile> file, std::shared_ptr<Place> place,
                            std::shared_ptr<PlainNode> plain) {
  return std::make_shared<MemberNode>(std::move(file), std::move(place), std::move(plain));
}

}  // namespace cli::mount
