// PlainNode: a file or folder on disk, below a folder that the mount covers. Each call goes to the disk, with the rights of the
// requester. Any thread.
#pragma once

#include <memory>
#include <string>

#include "cli/mount/files/file_locks.h"
#include "cli/mount/files/node.h"

namespace cli::mount {

// Runs a system call as the requester. Returns 0 or an errno.
template <class Call>
int call_as(const Requester& requester, Call call) {
  const Impersonation user(requester);
  return !user.has_succeeded() ? EACCES : call() < 0 ? errno : 0;
}

class PlainNode : public Node {
 public:
  // `file`: opened with O_PATH. `number`: its inode number on the mount.
  PlainNode(Descriptor file, ino_t number);

  int stat(const Requester& requester, struct stat& info) override;
  int change(const Requester& requester, const Change& change) override;
  int truncate(const Requester& requester, std::int64_t size) override;
  int access(const Requester& requester, int mask) override;
  int space(struct statvfs& info) override;
  int open(const Requester& requester, int flags, SharedHandle& handle) override;
  int read_link(std::string& target) override;

  // For a file that has just been created, whose mode may forbid an open.
  int adopt(Descriptor opened, SharedHandle& handle);
  [[nodiscard]] const Descriptor& file() const { return file_; }
  FileLocks& locks() { return locks_; }
  [[nodiscard]] ino_t number() const { return number_; }
  // Its present path on disk.
  [[nodiscard]] std::string path() const;

 protected:
  // `folder`: this node, open for reading. `hides`: which names a listing leaves out.
  SharedHandle list_folder(Descriptor folder, std::function<bool(const char*)> hides, std::function<void()> on_release);

 private:
  class FileHandle;

  // `open` returns 0 or an errno.
  int make_handle(const std::function<int(Descriptor&)>& open, SharedHandle& handle);
  int begin_use(bool& is_index);
  void end_use();

  const Descriptor file_;
  const ino_t number_;
  FileLocks locks_;
  base::Mutex mutex_;
  int users_ GUARDED_BY(mutex_) = 0;
  Descriptor index_lock_ GUARDED_BY(mutex_);  // of a -shm that is in use
};

}  // namespace cli::mount
