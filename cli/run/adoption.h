// What `hiqlite run` does with the files that it finds at its mapped paths. Main thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/sqlite.h"
#include "cli/command.h"
#include "cli/run/mapped_path.h"

namespace cli {

// Before the node is asked. kExists: a file is there, and there is no --import.
base::Status check_file(const Parsed& parsed, const MappedPath& mapped);
// kExists: the placeholder at the path stands for another database, or for one of another cluster on this machine. The node of
// `data_dir` must run.
base::Status check_origin(const MappedPath& mapped, const std::string& data_dir);
// `exists`: the database, as a quorum has confirmed. Removes the placeholder of a database that was dropped.
// kNotFound: a placeholder is there whose database this node has never seen. kExists: another path of this machine has that name.
base::Status check_placeholder(const Parsed& parsed, const MappedPath& mapped, const std::string& data_dir,
                               bool exists);

// Warns once if copies have replaced placeholders. Errors: those of vfs::renew_copy().
base::Status renew_copies(const Parsed& parsed, const std::vector<MappedPath>& files, const Names& existing,
                          const std::string& data_dir);
// For the files that are there at the start, before adopt(). kExists: the file of a pattern would bring back a database that was imported
// and dropped while this machine was away. Where the path has had its placeholder, somebody has put the file there since, on purpose.
base::Status check_not_dropped(const Parsed& parsed, sqlite3* host, const MappedPath& mapped,
                               const std::string& data_dir);

// Runs `hiqlite import` for the file.
using RunImport = std::function<base::Status()>;
// Runs a step that asks the node, and again when the node has restarted or has lacked a quorum meanwhile.
using WithNode = std::function<base::Status(const std::function<base::Status()>& step)>;
// Imports the SQLite file at the path, unless the same bytes were imported before, and renames it. Only one launcher of the cluster at a time.
// `host`: has the extension, which is attached to the node. After an error the file is where it was. kBusy: a process has it open.
base::Status adopt(sqlite3* host, const MappedPath& mapped, const std::string& data_dir, const RunImport& run_import,
                   const WithNode& with_node);

}  // namespace cli
