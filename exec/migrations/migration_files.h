// Reads migrations from a folder or from JSON, and tells whether one has the text that was applied. For exec/migrations/migrate.h. Any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "exec/migrations/up_part.h"

namespace exec {

struct Migration {
  std::int64_t id = 0;  // 1, 2, 3, ... without gaps
  std::string name;
  std::string file;       // its path; "" in JSON
  std::string saved;      // the bytes of the file
  std::string sql;        // UTF-8
  std::string encoding;   // of `saved`
  base::Status readable;  // why there is no `sql`
  // What runs of `sql`. An error, also that of `readable`, counts only as long as the migration is not applied.
  base::Result<UpPart> up = UpPart();
};

// Takes a text for the user about something that is no error.
using Warn = std::function<void(const std::string&)>;

// The files `<id>_<name>.sql` of a folder, as hiqlite has them. Warns of other files that may be meant as one. kNotFound, kArgument names the file.
base::Result<std::vector<Migration>> migrations_in(const std::string& folder, const Warn& warn);
// Of JSON: [{"id":1,"name":"init","sql":"CREATE ..."}, ...]. kArgument.
base::Result<std::vector<Migration>> migrations_of_json(const std::string& text);

// For people: its number, its name and its file.
std::string title_of(const Migration& migration);
// For the table `_migrations`: SHA-256 in hex.
std::string hash_of(const Migration& migration);
// Whether `hash` is that of this migration, with any line ends, and with or without a byte order mark.
bool has_hash(const Migration& migration, const std::string& hash);

}  // namespace exec
