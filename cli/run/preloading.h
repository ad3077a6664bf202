// How `hiqlite run` reaches the SQLite of a program: by the environment of the preload library (ext/preload/preload.c). Main thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cli/run/withheld_secrets.h"
#include "vfs/mapped/mappings.h"

namespace cli {

class Preloading {
 public:
  Preloading() = default;
  ~Preloading();
  Preloading(const Preloading&) = delete;
  Preloading& operator=(const Preloading&) = delete;

  // kNotFound: the library is not installed. kIo.
  base::Status find_library();
  // Before any thread runs. Keeps the node's secrets from the program. With --attach, no descendant may start a node. kConfig, kIo.
  base::Status protect_node(const Parsed& parsed, const node::Config& config, const std::string& data_dir);
  // This process's environment without those secrets, and what the library needs. It is valid while this object exists.
  // Without `data_dir` it is for --check: every file stays plain. `launcher`: ProgramNotes::address().
  [[nodiscard]] std::vector<std::string> environment(const std::string& data_dir,
                                                     const std::vector<vfs::Mapping>& mappings,
                                                     const std::string& launcher) const;
  // For the mount.
  [[nodiscard]] std::vector<std::string> environment_without_library() const { return secrets_.environment(); }

 private:
  WithheldSecrets secrets_;
  bool allows_reset_ = false;
  std::string library_;
  std::string link_folder_;  // LD_PRELOAD cannot hold a path with a space or a colon; then it names a link in here
};

void set_variable(std::vector<std::string>& environment, const std::string& name, const std::string& value);

}  // namespace cli
