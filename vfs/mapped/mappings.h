// Which paths mean a replicated database while `hiqlite` is the default VFS: the arguments of hql_default_vfs(1, ...).
//
//   app.db, *.sqlite3        a file name in any folder; it may have the wildcards of GLOB
//   ./app.db, tenants/*.db   a path. The folders that exist are literal; the rest may have wildcards
//   file:/srv/app.db?name=shop.db&consistency=linearizable&pipeline=full
//                            one literal path, percent-encoded; every parameter is optional
//   file:/srv/users?pattern=*/db.sqlite&name=users
//                            the same for the files of a folder (pattern.h); `name` is the prefix of their databases
//
// shim.cc sets them, and its xFullPathname asks. Any thread.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/sqlite.h"

namespace vfs {

struct Mapping {
  std::string path;
  std::string name;                               // of the database; empty: that of the file
  bool literal = false;                           // it was given as a URI
  std::map<std::string, std::string> parameters;  // defaults for those of the open
  std::string pattern = {};                       // not empty: `path` is a folder
};

// kArgument.
base::Result<Mapping> parse_mapping(const std::string& text);
// A literal mapping as parse_mapping() reads it. The text has no quote and no space.
std::string uri_of(const Mapping& mapping);

// Replaces all mappings. `lower` resolves paths. kArgument, and nothing changes: one is malformed, or two paths have one name.
base::Status set_mappings(sqlite3_vfs* lower, const std::vector<std::string>& texts);
// The mapping of `path`, which `lower` has resolved, with that path and the name of its database. Links in a mapped path
// are resolved at each call. kRefused: another path of this process stands for that database.
base::Result<std::optional<Mapping>> find_mapping(sqlite3_vfs* lower, const std::string& path);

}  // namespace vfs
