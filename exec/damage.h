// Checks a plain SQLite file for damage: a backup, a restored database, an upload. Any thread, blocking.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "base/sqlite.h"

namespace exec {

enum class Check : std::uint8_t { kQuick, kWithIndexes };  // PRAGMA quick_check, PRAGMA integrity_check

// The first damage that SQLite finds; "": none. What the application's own functions and collations can explain is no
// damage (exec/application_code.h). kSql: the check itself has failed, and `db` has the reason. Close `db` afterwards.
base::Result<std::string> find_damage(sqlite3* db, Check check);
// The same for a file that nobody else uses, with its indexes. kCorrupt names the database and what is wrong.
// Logs a warning if only the application can judge a finding.
base::Status check_file(const std::string& path, const std::string& name);

}  // namespace exec
