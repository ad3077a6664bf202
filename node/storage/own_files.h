// Tells a node's files from those of a program that shares its data directory. Blocking; before the lanes run.
#pragma once

#include <string>
#include <vector>

#include "base/env.h"
#include "base/result.h"

namespace node {

// Whether <dir>/<folder>/<name> is the node's. That is decided in `log`, `db`, `shared` and `kv`; in any other folder it is true.
// Every database in `db` counts, because the node would otherwise find it in the place of one of the cluster's.
bool is_own_file(base::Env& env, const std::string& dir, const std::string& folder, const std::string& name);
// Their names; none if the folder is missing. Errors: those of Env::list().
base::Result<std::vector<std::string>> own_files(base::Env& env, const std::string& dir, const std::string& folder);

// Renames <dir>/<name> to <name><suffix>, durably. A folder with other files stays, and only the node's files move.
// False: there was nothing to move. kIo, kFull, kPermission.
base::Result<bool> quarantine(base::Env& env, const std::string& dir, const std::string& name,
                              const std::string& suffix);

// Only reads. kConfig: no node has used `dir` yet, and something in it has a name that a node needs.
base::Status check_names_are_free(base::Env& env, const std::string& dir);

}  // namespace node
