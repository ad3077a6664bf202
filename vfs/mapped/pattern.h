// PathPattern: the files of one folder that are all replicated, such as users/*/db.sqlite, and the names of their databases. A name can be turned
// back into its path, so every node knows where the placeholder belongs (docs/internals/formats.md, "Mapped paths"). Value type, any thread.
//
//   prefix users, path ann/db.sqlite        users--ann--db.sqlite
//   prefix data,  path bob@example.org.db   data--bob_40example.org.db
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace vfs {

struct PathPattern {
  std::string prefix;
  // Relative to the folder. `*` stands for any part of one name, but not for a dot at its beginning.
  std::string glob;

  // kArgument.
  [[nodiscard]] base::Status check() const;
  // `path` is relative to the folder. Journals, and the files that `hiqlite run` keeps beside a database, never match.
  [[nodiscard]] bool matches(std::string_view path) const;
  // kArgument: the name would be too long.
  [[nodiscard]] base::Result<std::string> database_of(const std::string& path) const;
  // Nothing: no path of this pattern has that database.
  [[nodiscard]] std::optional<std::string> path_of(const std::string& database) const;
};

inline constexpr char kPatternSeparator[] = "--";

}  // namespace vfs
