// The launcher's side of the mount (docs/internals/mount.md). Main thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cli/command.h"
#include "cli/run/mapped_path.h"
#include "node/config/config.h"

namespace cli {

// Whether the program runs on the mount: by --mount, or because the preload library cannot reach it.
// kRefused: it needs the mount, which the machine or an option forbids. It makes a trial mount in a child process.
base::Result<bool> chooses_mount(const Parsed& parsed, const std::vector<MappedPath>& paths);

// What the launcher tells the process `hql-mount`, which starts the program.
struct MountSettings {
  std::string data_dir;
  std::string parameters;  // of the shim's URI, each behind an "&"
  bool ends_lost_writer = true;
  bool has_lock = false;  // a watchdog is the parent
  bool is_init = false;   // the command of --init, which need not use a database
  std::vector<MappedPath> paths;
  std::vector<std::string> program = {};

  static MountSettings of(const Parsed& parsed, const node::Config& config, const std::string& data_dir,
                          const std::vector<MappedPath>& paths);
  // The command that starts that process. from_words() reads the words behind its first two.
  [[nodiscard]] std::vector<std::string> command() const;
  static std::optional<MountSettings> from_words(const std::vector<std::string>& words);
};

}  // namespace cli
