// Keeps a node from starting empty beside a data directory of Hiqlite, the Rust crate (exec/hiqlite_files/directory.h). That directory is
// looked for in `data_dir`, in the folder above it, and where Hiqlite would have it with the same configuration.
// server/service/backup/hiqlite_takeover.h takes it over. Any thread, blocking.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "exec/hiqlite_files/directory.h"
#include "node/config/config.h"

namespace server {

// The value of `backup_restore` that takes the directory over. Hiqlite ignores it; with a "file:" it would delete its data at its next start.
inline constexpr char kTakeOver[] = "local:hiqlite";

// For a node that starts, and for `hiqlite check-config`. Needs SQLite. Changes no file. Returns warnings. An error says how to go on.
base::Result<std::vector<std::string>> check_hiqlite_data(const node::Config& config);

struct HiqliteData {
  exec::HiqliteDirectory directory;
  std::string file;  // its database; "": it has only caches
};
// Whether `backup_restore` is kTakeOver, or a "file:" with the database of such a directory.
bool takes_over_hiqlite(const node::Config& config);
// What takes_over_hiqlite() means on this node. kNotFound: there is no such directory here. kConfig: `data_dir` or `filename_db` is not its.
base::Result<HiqliteData> hiqlite_data_of(const node::Config& config);

// Call it when `backup_restore` has done its work. Notes in `data_dir` how far Hiqlite had got, if its directory is here.
// From then on the node starts beside it, until Hiqlite writes there again.
base::Status note_hiqlite_data(const node::Config& config);

}  // namespace server
