// MountNamespace: the private mounts of a program. No other process sees them, and they end with their last process
// (docs/internals/mount.md, "The namespace"). The only thread of its process, until start() has returned; then any thread.
//
//   POINT            a tmpfs
//   POINT/.files     the FUSE file system (files/file_system.h), from which its nodes are bound elsewhere
//   POINT/.pin<n>    a folder above a database, with a mount on it. So that folder cannot be renamed
//
// A thread that waits for its own process's mount cannot be killed while it keeps /dev/fuse open. So only one thread touches that
// file system, and it has descriptors of its own.
#pragma once

#include <sys/types.h>

#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/future.h"
#include "base/lane.h"
#include "base/result.h"
#include "cli/mount/files/node.h"
#include "cli/run/descriptor.h"

namespace cli::mount {

// Waits for the result.
template <class Work>
auto run_on(base::Lane& lane, Work work) {
  const auto result = std::make_shared<base::Future<decltype(work())>>();  // shared with the lane
  lane.post([result, &work] { result->set(work()); });
  return *result->poll_until(std::numeric_limits<base::Micros>::max());
}

class MountNamespace {
 public:
  // Moves this thread into a mount namespace, and mounts at `point`, a folder. Without CAP_SYS_ADMIN that takes a user namespace too,
  // in which the process keeps its ids. Threads that `outside` starts see none of the mounts. kPermission: the message says what the machine lacks.
  base::Status enter(const std::string& point, const std::function<void()>& outside);
  [[nodiscard]] bool has_user_namespace() const { return has_user_namespace_; }
  [[nodiscard]] int device() const { return device_.get(); }
  [[nodiscard]] dev_t files_device() const { return files_device_; }
  // After enter(), and before all that follows. When `prepare` runs, the thread of run() exists, and has not copied the descriptors yet.
  base::Status start(const std::function<void()>& prepare);

  struct Folder {
    std::string path;
    int fd = -1;  // it is never closed
  };
  // `path` has no links.
  base::Result<Folder> pin(const std::string& path);

  struct Binding {
    std::string name;
    SharedNode node;
  };
  // `thread`: of the program, which must see the change; or 0. Returns 0 or an errno.
  int bind(const Folder& folder, const std::vector<Binding>& bindings, pid_t thread);
  void unbind(const Folder& folder, const std::string& name, pid_t thread);
  // Returns the folder on disk.
  base::Result<Folder> cover_folder(const std::string& path, const SharedNode& node);
  // Shows what is on disk at `name` in a covered folder, with the mounts below it. Returns 0 or an errno.
  int uncover(const Folder& folder, const std::string& name);
  bool covers(const std::string& path);
  // Of the inode, without a request. Nothing: the calling thread finds no node of the mount there.
  [[nodiscard]] std::optional<ino_t> number_at(const std::string& path) const;
  // On the thread that may touch the file system. It has copies of the descriptors that were open at start().
  void run(const std::function<void()>& work);
  // Within run().
  [[nodiscard]] Descriptor open(const SharedNode& node) const;
  // Of the thread that has entered.
  void change_directory(const std::string& path);

 private:
  using Act = std::function<int(const std::string& point, const std::string& folder)>;
  base::Status unshare();
  base::Status mount_files();
  [[nodiscard]] std::string own_point() const;
  int act_for(pid_t thread, const Folder& folder, const Act& act);

  std::string point_;
  dev_t files_device_ = 0;
  bool has_user_namespace_ = false;
  bool has_all_users_ = false;
  Descriptor device_;
  std::unique_ptr<base::ThreadLane> lane_;
  ino_t own_namespace_ = 0;  // these two are used on lane_
  int pin_count_ = 0;
};

// The path, or the nearest folder above it, is served by a launcher's mount.
bool is_on_mount(const std::string& path);
// Such as those that systemd gives to a service. They end in a user namespace.
bool has_ambient_capabilities();
// For the programs that this thread starts: they do not inherit the right to mount.
void withhold_right_to_mount();

}  // namespace cli::mount
