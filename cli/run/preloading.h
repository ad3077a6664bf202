// How `hiqlite run` reaches the SQLite of a program: by the environment of the preload library (ext/preload/preload.c). Main thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "vfs/mapped/mappings.h"

namespace cli {

// What to do when a program's SQLite is out of reach.
inline constexpr char kReachRemedy[] =
    "Build the program with its symbols (Go: without -ldflags=-s), or against the system's libsqlite3 (Go: -tags "
    "libsqlite3)";

// kRefused: the file of this command has a SQLite that the library cannot reach. A script, or a program that starts another, passes.
base::Status check_reach(const std::string& command);

class Preloading {
 public:
  Preloading() = default;
  ~Preloading();
  Preloading(const Preloading&) = delete;
  Preloading& operator=(const Preloading&) = delete;

  // kNotFound: the library is not installed. kIo.
  base::Status find_library();
  // This process's environment, and what the library needs. It is valid while this object exists.
  [[nodiscard]] std::vector<std::string> environment(const std::string& data_dir,
                                                     const std::vector<vfs::Mapping>& mappings) const;

 private:
  std::string library_;
  std::string link_folder_;  // LD_PRELOAD cannot hold a path with a space or a colon; then it names a link in here
};

}  // namespace cli
