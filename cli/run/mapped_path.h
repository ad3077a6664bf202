// The values of --db for `hiqlite run` and `hiqlite leave`. Main thread.
#pragma once

#include <string>
#include <vector>

#include "cli/command.h"

namespace cli {

struct MappedPath {
  std::string given;      // PATH, for messages
  std::string path;       // absolute; links are not resolved
  std::string name;       // of the database
  bool is_named = false;  // by =NAME

  // Where the path leads now.
  [[nodiscard]] std::string place() const;
  // A Mark (server/mark.h) of this name says that a launcher uses the database.
  [[nodiscard]] std::string mark() const { return "users." + name; }
};

// kArgument: there is none, a name is wrong, or two have the same name or place.
base::Result<std::vector<MappedPath>> mapped_paths(const Parsed& parsed);
// " -c FILE", or "": for commands in messages.
std::string config_option(const Parsed& parsed);

}  // namespace cli
