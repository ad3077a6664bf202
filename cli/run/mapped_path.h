// The values of --db for `hiqlite run` and `hiqlite leave`. Main thread, unless a function says otherwise.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/command.h"

namespace cli {

// Of databases.
using Names = std::set<std::string>;

// One file, or the files of a pattern (vfs/mapped/pattern.h).
struct MappedPath {
  std::string given = {};    // PATH, for messages
  std::string path = {};     // absolute; links are not resolved. Of a pattern: its folder
  std::string name = {};     // of the database. Of a pattern: the prefix
  bool is_named = false;     // by =NAME, or by a pattern
  std::string pattern = {};  // relative to `path`; empty for one file
  bool is_member = false;    // one file of a pattern

  [[nodiscard]] bool is_pattern() const { return !pattern.empty(); }
  // Where the path leads now.
  [[nodiscard]] std::string place() const;
  // Of the place of one file.
  [[nodiscard]] std::string folder() const;
  [[nodiscard]] bool has_placeholder() const;
  // The pattern with its folder, for glob() and fnmatch().
  [[nodiscard]] std::string shell_pattern() const;
  // A Mark (server/mark.h) of this name says that a launcher uses the database, or those of the pattern.
  [[nodiscard]] std::string mark() const;
};

// Single files come first, because they win over patterns. kArgument: there is none, a name is wrong, or two have the same name or place.
base::Result<std::vector<MappedPath>> mapped_paths(const Parsed& parsed);
// The file of `paths` that is at `place`, which need not exist. kArgument: a pattern has it, but cannot name its database.
base::Result<std::optional<MappedPath>> file_at(const std::vector<MappedPath>& paths, const std::string& place);
// The places on disk that a pattern may have.
std::vector<std::string> files_on_disk(const MappedPath& mapped);
using FindFiles = std::function<std::vector<std::string>(const MappedPath&)>;
// The single files, and the files of the patterns: those that have a database in `existing`, and the placeholders and SQLite files on disk.
// A file is not opened if `known` has its database. Errors: those of file_at(); kRefused: a link leads out of a pattern.
base::Result<std::vector<MappedPath>> files_of(const std::vector<MappedPath>& paths, const Names& existing,
                                               const Names& known = {}, const FindFiles& find = files_on_disk);
// kPermission: root would follow a link of the node's user to a folder that is not that user's.
base::Status check_links(const MappedPath& mapped, const std::string& data_dir);
// By their text. True also for the folder itself. Any thread.
bool is_below(const std::string& path, const std::string& folder);
// It exists, and this process can create no file in it; errno says why. Any thread.
bool is_unwritable(const std::string& folder);
// Whether that database is the one of the file, or one of the pattern. Any thread.
bool maps(const MappedPath& mapped, const std::string& database);
// For commands in messages: the options that name this command's node in another shell, such as " -c FILE", or "".
std::string config_option(const Parsed& parsed);
// It also works when the node has ended with this command. `options`: of config_option().
std::string drop_command(const std::string& options, const std::string& database);

}  // namespace cli
