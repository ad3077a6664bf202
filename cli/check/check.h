// hiqlite run --check: runs a program on its plain files, without a node, and says which copies of SQLite it has and what they open. Main thread.
#pragma once

#include <vector>

#include "cli/run/mapped_path.h"
#include "vfs/mapped/mappings.h"

namespace cli {

// Returns the exit code: 0 if the launcher can replicate `paths`; without paths, every database that the program has opened.
// It chooses between preloading and the mount as the real run does.
int check_program(const Parsed& parsed, const std::vector<MappedPath>& paths,
                  const std::vector<vfs::Mapping>& mappings);

}  // namespace cli
