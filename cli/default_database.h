// A command without --db takes `filename_db`. Beside other databases that may be a mistake, so the command says it. Main thread.
#pragma once

#include <set>
#include <string>

#include "node/config/config.h"

namespace cli {

using DatabaseNames = std::set<std::string>;

// By their files, so a node that is stopped or does not answer delays nobody. Empty also if the folder cannot be read.
DatabaseNames databases_on_disk(const node::Config& config);
// The same without `filename_db`.
DatabaseNames other_databases(const node::Config& config);
// Prints a warning to standard error, if `databases` has another one than `filename_db`.
void warn_of_default_database(const node::Config& config, DatabaseNames databases);

}  // namespace cli
