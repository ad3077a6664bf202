// What --check has seen of a program, and the report that follows from it. Main thread.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/check/mount_uses.h"
#include "cli/run/mapped_path.h"

namespace cli {

inline constexpr std::size_t kListedMax = 20;

// One copy of SQLite that the preload library has found, or one executable whose SQLite it has not.
struct Finding {
  int version = 0;
  std::string problem;
  std::set<std::string> databases;
  bool is_executable = false;
};

struct Observation {
  bool uses_mount = false;  // the real run would
  bool has_user_namespace = false;
  bool imports = false;
  std::string made_folder;  // in advance, as for the mount
  MountUses mount_uses;
  std::map<std::string, Finding> findings;     // by the name in the report
  std::map<std::string, std::string> readers;  // by file: an executable that has read it without a reached SQLite
  std::string gap;                             // FileTracer::gap()
  int code = 0;                                // of the program
};

// Prints the report, and returns the exit code of the check.
int report_verdict(const Observation& seen, const Parsed& parsed, const std::vector<MappedPath>& paths);

}  // namespace cli
