// Copies of whole databases between the node and plain SQLite files, by SQLite's backup API: a source may have a hot journal or a WAL. For
// hql_import() and hql_export(), and for backup and load over HTTP. SQL threads.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace exec {

inline constexpr int kImportWaitMs = 10'000;  // for other writers

// Follows the path of a file that was imported.
inline constexpr char kIsInUse[] =
    " is open in another process, whose later writes are not imported; to move the database, stop that program first";

// What an import does with a database that has tables.
enum class OldTables : std::uint8_t { kRefuse, kReplace };

// Bytes. With `done` equal to `total`, the commit follows.
using CopyProgress = std::function<void(std::uint64_t done, std::uint64_t total)>;

// Makes a copy of the SQLite file `path` the replicated database `name` of this node, in one transaction. `node`: which of the nodes of this
// process; nothing: the only one. Returns the number of pages. kExists: it has tables. kNotFound, kArgument, kSql, and the errors of a commit.
base::Result<std::int64_t> import_file(const std::string& path, const std::string& name,
                                       const std::optional<base::NodeId>& node, OldTables old = OldTables::kRefuse,
                                       int lock_wait_ms = kImportWaitMs, const CopyProgress& progress = {});
// Writes what this node has now of the database `name` into the new file `path`, with journal_mode=DELETE. Returns the number of pages.
// kExists: there is a file. kArgument, kNotFound, kSql, and the error of `may_go_on`, which is asked between parts of the copy.
base::Result<std::int64_t> export_file(const std::string& name, const std::string& path,
                                       const std::optional<base::NodeId>& node,
                                       const std::function<base::Status()>& may_go_on = base::ok);

}  // namespace exec
