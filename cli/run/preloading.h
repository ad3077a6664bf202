// How `hiqlite run` reaches the SQLite of a program: by the environment of the preload library (ext/preload/preload.c). Main thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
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
  // This process's environment, and what the library needs. It is valid while this object exists.
  // Without `data_dir` it is for --check: every file stays plain. `launcher`: ProgramNotes::address().
  [[nodiscard]] std::vector<std::string> environment(const std::string& data_dir,
                                                     const std::vector<vfs::Mapping>& mappings,
                                                     const std::string& launcher) const;

 private:
  std::string library_;
  std::string link_folder_;  // LD_PRELOAD cannot hold a path with a space or a colon; then it names a link in here
};

void set_variable(std::vector<std::string>& environment, const std::string& name, const std::string& value);

}  // namespace cli
