// MountNamespace: the private mounts of a program. Nothing of them is on disk, no other process sees them, and they end with their
// last process (docs/internals/mount.md, "The namespace"). The only thread of its process, until enter() has returned; then the main thread.
//
//   POINT            a tmpfs
//   POINT/.files     the FUSE file system (file_system.h)
//   POINT/.link<k>   a link to POINT/.files/new<k>. It is bound over the placeholder of database k, which then cannot be renamed or deleted
//   POINT/.pin<n>    a folder above a placeholder, with a mount on it. So that folder cannot be renamed either
//
// No method touches the FUSE file system: a process that waits for its own mount cannot be killed.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <string>

#include "base/result.h"
#include "cli/run/descriptor.h"

namespace cli::mount {

class MountNamespace {
 public:
  // Moves this process into a mount namespace, and mounts at `point`, a folder. Without CAP_SYS_ADMIN that takes a user namespace too,
  // in which the process keeps its ids. kPermission: the message says what the machine lacks.
  base::Status enter(const std::string& point);
  [[nodiscard]] bool has_user_namespace() const { return has_user_namespace_; }
  [[nodiscard]] int device() const { return device_.get(); }

  // `path`: of a regular file.
  base::Status cover(const std::string& path, std::size_t database);
  [[nodiscard]] bool covers(const std::string& path) const;

 private:
  base::Status unshare();
  base::Status mount_files();
  base::Status pin_folders(const std::string& path);

  std::string point_;
  dev_t point_device_ = 0;
  bool has_user_namespace_ = false;
  int pin_count_ = 0;
  Descriptor device_;
};

bool is_link_to_mount(const std::string& path);
// Such as those that systemd gives to a service. They end in a user namespace.
bool has_ambient_capabilities();
// For the programs that this thread starts: they do not inherit the right to mount.
void withhold_right_to_mount();

}  // namespace cli::mount
