// The launcher's side of the mount (docs/internals/mount.md). Main thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/command.h"
#include "cli/run/mapped_path.h"
#include "node/config/config.h"
#include "vfs/read_level.h"

namespace cli {

// How the launcher reaches the program's SQLite. A user namespace takes the program's capabilities away.
enum class Way : std::uint8_t { kPreloading, kMount, kMountInUserNamespace };
// The program runs on the mount by --mount, or because the preload library cannot reach it.
// kRefused: it needs the mount, which the machine or an option forbids. It makes a trial mount in a child process.
base::Result<Way> choose_way(const Parsed& parsed, const std::vector<MappedPath>& paths);

// For a program that has failed after the launcher has created the folder of its database.
inline std::string advice_on_folder(const std::string& folder) {
  return "For the mount, the folder " + folder +
         " exists before the program starts. If an installer wants to create it, run that without the launcher, and "
         "then add --import";
}

// What the launcher tells the process `hql-mount`, which starts the program.
struct MountSettings {
  std::string data_dir;
  std::string consistency;
  std::string pipeline;
  std::string lost_write;
  bool has_lock = false;  // a watchdog is the parent
  bool is_init = false;   // the command of --init, which need not use a database
  std::vector<MappedPath> paths;
  std::vector<std::string> program = {};

  static MountSettings of(const Parsed& parsed, const node::Config& config, const std::string& data_dir,
                          const std::vector<MappedPath>& paths);
  // Of the shim's URI, each behind an "&".
  [[nodiscard]] std::string parameters() const { return "&consistency=" + consistency + "&pipeline=" + pipeline; }
  [[nodiscard]] vfs::ReadLevel read_level() const;
  // The command that starts that process. from_words() reads the words behind its first two.
  [[nodiscard]] std::vector<std::string> command() const;
  static std::optional<MountSettings> from_words(const std::vector<std::string>& words);
};

}  // namespace cli
