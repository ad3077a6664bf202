// The counters by which a cluster knows of an unfinished restore or import. Any thread.
#pragma once

#include <cstdint>
#include <string>

namespace node {

// server/service/backup/cluster_restore.h draws these three.
inline constexpr char kRestoreAttempts[] = "hiqlite:restoring";
inline constexpr char kRestoreTerm[] = "hiqlite:restore-term";
inline std::string restored_counter(std::int64_t attempt) { return "hiqlite:restored:" + std::to_string(attempt); }

// With the name of a database behind it. The value is the id of the node whose launcher has the file (cli/run/pending_imports.h).
inline constexpr char kImportingPrefix[] = "hiqlite:importing:";

}  // namespace node
