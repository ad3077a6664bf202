// --install-service of `hiqlite run` and `hiqlite serve`: the same command becomes a service of systemd (docs/guides/grow.md). Main thread.
#pragma once

#include "cli/command.h"

namespace cli {

// Set by the unit: the options that have installed it, for a shell.
inline constexpr char kServiceVariable[] = "HIQLITE_SERVICE";

// Writes, enables and starts the unit. Returns the exit code.
int install_service(const Parsed& parsed);

}  // namespace cli
