// See mapped_path.h.
#include "cli/run/mapped_path.h"

#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "base/os/file_owner.h"
#include "base/os/named_file.h"
#include "base/text/json.h"
#include "base/text/quoting.h"
#include "cli/run/child.h"
#include "cli/run/database_header.h"
#include "pages/tx.h"
#include "vfs/mapped/pattern.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

namespace fs = std::filesystem;

base::Error wrong_value(const std::string& value, const std::string& why) {
  return base::make_error(base::Code::kArgument, "--db " + value + ": " + why);
}

vfs::PathPattern pattern_of(const MappedPath& mapped) { return {mapped.name, mapped.pattern}; }

// `prefix` is empty without =PREFIX.
base::Result<MappedPath> parse_pattern(const std::string& value, const std::string& given, const std::string& prefix) {
  const std::size_t begin = given.rfind('/', given.find('*')) + 1;
  std::error_code error;
  fs::path folder = fs::absolute(given.substr(0, begin) + ".", error).parent_path();
  if (error) return wrong_value(value, error.message());
  while (folder.filename() == ".") folder = folder.parent_path();
  const std::string name = !prefix.empty() ? prefix : folder.filename().string();
  if (!folder.has_filename() || folder.string().find('\n') != std::string::npos)
    return wrong_value(value, "expected a folder of the program, such as data/*.db");
  const MappedPath mapped{given, folder.string(), name, true, given.substr(begin)};
  if (const auto valid = vfs::PathPattern{"data", mapped.pattern}.check(); !valid)
    return wrong_value(value, valid.error().message);
  // The name of the working directory often changes with each release.
  if (prefix.empty() && (given.find_first_not_of("./") >= begin || !pattern_of(mapped).check()))
    return wrong_value(value, "the names of its databases need a prefix: --db " + base::shell_word(given + "=app"));
  if (const auto valid = pattern_of(mapped).check(); !valid) return wrong_value(value, valid.error().message);
  return mapped;
}

// `rest`: relative to the folder of the pattern.
MappedPath member_of(const MappedPath& mapped, const std::string& rest, const std::string& name) {
  const std::string folder = mapped.given.substr(0, mapped.given.size() - mapped.pattern.size());
  return {folder + rest, mapped.path + "/" + rest, name, true, {}, true};
}

// A folder may also have the program's other files. The copy of a placeholder is one of those, and SQLite cannot open it.
bool is_database_file(const std::string& place, const std::string& database) {
  if (vfs::look_at(place) != vfs::AtPath::kOther) {
    const auto origin = vfs::read_placeholder(place);
    return origin && origin->database == database;
  }
  return has_whole_pages(place) && !database_header(place).empty();
}

base::Result<MappedPath> parse_db(const std::string& value) {
  const std::size_t equals = value.rfind('=');
  const bool is_named = equals != std::string::npos && value.find('/', equals) == std::string::npos;
  const std::string given = is_named ? value.substr(0, equals) : value;
  const std::string file = given.substr(given.rfind('/') + 1);
  std::error_code error;
  if (given.empty() || (is_named && equals + 1 == value.size()))
    return wrong_value(value, "expected PATH or PATH=NAME");
  if (given == ":memory:" || given.starts_with("file:") || given.find("://") != std::string::npos)
    return wrong_value(value, "expected the path of a file, not a URL, and without parameters");
  const std::string prefix = is_named ? value.substr(equals + 1) : "";
  if (file.empty() || fs::is_directory(given, error))
    return parse_pattern(value, given + (file.empty() ? "*" : "/*"), prefix);
  if (given.find('*') != std::string::npos && !fs::exists(given, error)) return parse_pattern(value, given, prefix);
  const std::string name = is_named ? prefix : file;
  if (const auto valid = pages::valid_database_name(name); !valid)
    return wrong_value(
        value, valid.error().message + "; give the database a name: --db " + base::shell_word(given + "=app.db"));
  const std::string path = fs::absolute(given, error).string();
  if (error) return wrong_value(value, error.message());
  return MappedPath{given, path, name, is_named};
}

}  // namespace

bool MappedPath::has_placeholder() const { return vfs::look_at(place()) == vfs::AtPath::kPlaceholder; }

// As SQLite, it also follows a link to a file that does not exist yet.
std::string MappedPath::place() const {
  std::error_code error;
  const fs::path place = fs::weakly_canonical(base::follow_links(path), error);
  return error ? path : place.string();
}

std::string MappedPath::folder() const { return std::filesystem::path(place()).parent_path(); }

std::string MappedPath::shell_pattern() const {
  const auto escaped = [](const std::string& text, std::string_view special) {
    std::string out;
    for (const char c : text) out.append(special.find(c) != std::string_view::npos ? 1 : 0, '\\').append(1, c);
    return out;
  };
  return escaped(place(), "\\?[*") + "/" + escaped(pattern, "\\?[");
}

std::string MappedPath::mark() const {
  return "users." + (is_member ? name.substr(0, name.find(vfs::kPatternSeparator)) : name) +
         (is_member || is_pattern() ? vfs::kPatternSeparator : "");
}

base::Result<std::vector<MappedPath>> mapped_paths(const Parsed& parsed) {
  std::vector<MappedPath> all;
  for (const auto& [option, value] : parsed.every) {
    if (option != "db") continue;
    HQL_ASSIGN(mapped, parse_db(value));
    for (const MappedPath& other : all) {
      if (other.place() == mapped.place() && other.pattern == mapped.pattern)
        return wrong_value(value, "this file is given twice");
      if (other.is_pattern() && mapped.is_pattern() && other.name == mapped.name && other.place() != mapped.place())
        return wrong_value(value, other.given + " has the prefix " + other.name + " too; give one its own: --db " +
                                      base::shell_word(mapped.given + "=other"));
      if (other.name == mapped.name && !other.is_pattern() && !mapped.is_pattern())
        return wrong_value(value, other.given + " is the database " + other.name +
                                      " too; give one its own name: --db " +
                                      base::shell_word(mapped.given + "=other.db"));
    }
    all.push_back(std::move(mapped));
  }
  if (all.empty())
    return base::make_error(base::Code::kArgument, "--db is missing: the path of the program's SQLite file");
  if (parsed.has("allow-reset") && parsed.has("no-create"))
    return base::make_error(base::Code::kArgument,
                            "--allow-reset goes without --no-create, which would wait for data after a reset");
  std::stable_partition(all.begin(), all.end(), [](const MappedPath& mapped) { return !mapped.is_pattern(); });
  return all;
}

base::Result<std::optional<MappedPath>> file_at(const std::vector<MappedPath>& paths, const std::string& place) {
  for (const MappedPath& mapped : paths) {
    const std::string own = mapped.place();
    if (!mapped.is_pattern() && own == place) return std::optional(mapped);
    if (!mapped.is_pattern() || !place.starts_with(own + "/")) continue;
    const std::string rest = place.substr(own.size() + 1);
    if (!pattern_of(mapped).matches(rest)) continue;
    HQL_ASSIGN(name, pattern_of(mapped).database_of(rest));
    return std::optional(member_of(mapped, rest, name));
  }
  return std::optional<MappedPath>();
}

std::vector<std::string> files_on_disk(const MappedPath& mapped) {
  glob_t found{};
  ::glob(mapped.shell_pattern().c_str(), GLOB_NOSORT, nullptr, &found);
  std::vector<std::string> files(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  return files;
}

base::Result<std::vector<MappedPath>> files_of(const std::vector<MappedPath>& paths, const Names& existing,
                                               const Names& known, const FindFiles& find) {
  std::vector<MappedPath> files;
  std::set<std::string> places;  // the first mapping of a place wins
  for (const MappedPath& mapped : paths) {
    const std::string folder = mapped.place();
    if (!mapped.is_pattern()) {
      files.push_back(mapped);
      places.insert(folder);
      continue;
    }
    const vfs::PathPattern pattern = pattern_of(mapped);
    std::set<std::string> rests;
    for (const std::string& name : existing)
      if (const auto rest = pattern.path_of(name)) rests.insert(*rest);
    for (const std::string& place : find(mapped)) {
      const std::string rest = place.substr(folder.size() + 1);
      if (!pattern.matches(rest) || rests.count(rest) != 0 || places.count(place) != 0) continue;
      if (const auto name = pattern.database_of(rest);
          (name && known.count(*name) != 0) || is_database_file(place, name ? *name : ""))
        rests.insert(rest);
    }
    for (const std::string& rest : rests) {
      const std::string direct = (fs::path(folder) / rest).string();
      if (!places.insert(direct).second) continue;
      HQL_ASSIGN(name, pattern.database_of(rest));
      const MappedPath member = member_of(mapped, rest, name);
      // SQLite resolves links before the pattern is asked. So a link is at best another name of a mapped file.
      const std::string place = member.place();
      if (place == direct)
        files.push_back(member);
      else if (const auto target = file_at(paths, place); existing.count(name) != 0 || !target || !*target)
        return base::make_error(
            base::Code::kRefused,
            member.given + " leads through a link to " + place +
                ", and a pattern follows no link. Give that file its own --db, or use a bind mount");
    }
  }
  return files;
}

base::Status check_links(const MappedPath& mapped, const std::string& data_dir) {
  const auto user = user_for_root(data_dir);
  if (!user) return {};
  std::error_code missing;
  fs::path folder = mapped.folder();
  while (!fs::exists(folder, missing)) folder = folder.parent_path();
  for (fs::path part = mapped.path; part.has_relative_path(); part = part.parent_path())
    if (struct stat info{}; ::lstat(part.c_str(), &info) == 0 && S_ISLNK(info.st_mode) && info.st_uid == user->user &&
                            !base::may_write(*user, folder.string()))
      return base::make_error(base::Code::kPermission, part.string() + " is a link of the node's user to " +
                                                           folder.string() +
                                                           ", where that user may not write; root does not follow it");
  return {};
}

bool is_below(const std::string& path, const std::string& folder) { return (path + "/").starts_with(folder + "/"); }

bool is_unwritable(const std::string& folder) {
  return ::faccessat(AT_FDCWD, folder.c_str(), W_OK, AT_EACCESS) != 0 &&
         (errno == EACCES || errno == EROFS || errno == EPERM);
}

bool maps(const MappedPath& mapped, const std::string& database) {
  return mapped.is_pattern() ? pattern_of(mapped).path_of(database).has_value() : mapped.name == database;
}

std::string config_option(const Parsed& parsed) {
  const auto option = [&parsed](const char* name, const char* spelling, const char* variable) {
    const char* const inherited = std::getenv(variable);
    const std::string value = parsed.get(name, inherited != nullptr ? inherited : "");
    return value.empty() || value.starts_with('{') ? "" : spelling + base::shell_word(value);  // JSON may have secrets
  };
  return option("config", " -c ", "HQL_CONFIG") + option("data-dir", " --data-dir ", "HQL_DATA_DIR");
}

std::string drop_command(const std::string& options, const std::string& database) {
  return "hiqlite exec" + options + " --start \"SELECT hql_drop_database('" + database + "')\"";
}

}  // namespace cli
