// See mappings.h.
#include "vfs/mapped/mappings.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "base/mutex.h"
#include "base/os/forked_mutex.h"
#include "base/text/percent.h"
#include "pages/tx.h"
#include "vfs/mapped/pattern.h"
#include "vfs/mapped/placeholder.h"
#include "vfs/shim/names.h"

namespace vfs {
namespace {

constexpr std::string_view kScheme = "file:";

struct Entry {
  Mapping mapping;
  // Where its path has led so far. After a link such as current/ is switched, a program may still run in the old folder.
  std::set<std::string> places;
};

struct Mappings {
  base::Mutex mutex;
  base::ForkedMutex in_child{mutex};
  std::vector<Entry> entries GUARDED_BY(mutex);
  std::map<std::string, std::string> path_of_name GUARDED_BY(mutex);
};
Mappings& mappings() {
  static Mappings* const only = new Mappings;  // never destroyed
  return *only;
}

std::string file_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }
bool has_wildcard(const std::string& text) { return text.find_first_of("*?[") != std::string::npos; }
bool has_folder(const Mapping& mapping) { return mapping.literal || mapping.path.find('/') != std::string::npos; }

PathPattern pattern_of(const Mapping& mapping) {
  return {mapping.name.empty() ? file_name(mapping.path) : mapping.name, mapping.pattern};
}

// Empty: SQLite cannot resolve it.
std::string resolved(sqlite3_vfs* lower, const std::string& path) {
  std::string full(static_cast<std::size_t>(lower->mxPathname) + 1, '\0');
  const int rc = lower->xFullPathname(lower, path.c_str(), static_cast<int>(full.size()), full.data());
  full.resize((rc & 0xff) == SQLITE_OK ? std::strlen(full.c_str()) : 0);
  return full;
}

// GLOB, behind the last folder of `pattern` that exists.
bool matches_path(const std::string& pattern, const std::string& path) {
  if (!has_wildcard(pattern)) return false;
  std::error_code none;
  std::size_t end = pattern.rfind('/');
  while (end > 0 && !std::filesystem::is_directory(pattern.substr(0, end), none)) end = pattern.rfind('/', end - 1);
  return path.compare(0, end, pattern, 0, end) == 0 && sqlite3_strglob(&pattern[end], &path[end]) == 0;
}

// What tells `path` from other paths, if the entry has it.
std::optional<std::string> identity_in(sqlite3_vfs* lower, Entry& entry, const std::string& path) {
  const Mapping& mapping = entry.mapping;
  if (!has_folder(mapping))
    return sqlite3_strglob(mapping.path.c_str(), file_name(path).c_str()) == 0 ? std::optional(path) : std::nullopt;
  if (entry.places.count(path) != 0) return mapping.path;
  const std::string now = resolved(lower, mapping.path);
  entry.places.insert(now);
  if (now == path) return mapping.path;
  return !mapping.literal && matches_path(now, path) ? std::optional(path) : std::nullopt;
}

// The rest of `path`, if that is a file of the entry's pattern.
std::optional<std::string> member_of(sqlite3_vfs* lower, Entry& entry, const std::string& path) {
  entry.places.insert(resolved(lower, entry.mapping.path));
  for (const std::string& folder : entry.places) {
    if (folder.empty() || !path.starts_with(folder + "/")) continue;
    std::string rest = path.substr(folder.size() + 1);
    if (pattern_of(entry.mapping).matches(rest)) return rest;
  }
  return std::nullopt;
}

// The sqlite3 shell reads the header of a file before it opens the database.
Mapping found_at(const std::string& path, const std::string& name, const Mapping& mapping) {
  if (std::strcmp(program_invocation_short_name, "sqlite3") == 0) excuse_read(path);
  return Mapping{path, name, mapping.literal, mapping.parameters, mapping.pattern};
}

base::Error one_database(base::Code code, const std::string& first, const std::string& second,
                         const std::string& name) {
  return base::make_error(code, first + " and " + second + " would both be the database " + name +
                                    "; map each by its path, and give one another name: hql_default_vfs(1, '" +
                                    uri_of({second, "other-" + name, true}) + "', ...)");
}

base::Result<Entry> make_entry(sqlite3_vfs* lower, const std::string& text) {
  HQL_ASSIGN(mapping, parse_mapping(text));
  if (!has_folder(mapping)) return Entry{mapping};
  std::error_code gone;
  mapping.path = std::filesystem::absolute(mapping.path, gone).string();
  const std::string place = gone ? "" : resolved(lower, mapping.path);
  if (place.empty())
    return base::make_error(base::Code::kArgument, "\"" + text + "\" is no path that SQLite can complete");
  return Entry{mapping, {place}};
}

std::string database_of(const Mapping& mapping, const std::string& path) {
  return !mapping.name.empty() ? mapping.name : file_name(mapping.literal ? mapping.path : path);
}

base::Status add_parameter(Mapping& mapping, const std::string& pair) {
  const std::size_t equals = pair.find('=');
  const std::string key = pair.substr(0, equals);
  std::string value;
  constexpr std::array kKeys = {"name",          "pattern",    "consistency", "pipeline",
                                "failed_commit", "lost_write", "fence",       "hql_no_create"};
  if (equals == std::string::npos || !base::decode_percent(pair.substr(equals + 1), false, value) || value.empty() ||
      std::find(kKeys.begin(), kKeys.end(), key) == kKeys.end())
    return base::make_error(base::Code::kArgument,
                            "\"" + pair +
                                "\" in a mapped path: expected name=, pattern=, consistency=, pipeline=, "
                                "failed_commit=, lost_write= or fence= with a value");
  (key == "name" ? mapping.name : key == "pattern" ? mapping.pattern : mapping.parameters[key]) = value;
  return {};
}

}  // namespace

base::Result<Mapping> parse_mapping(const std::string& text) {
  if (!text.starts_with(kScheme)) {
    if (!has_wildcard(file_name(text))) HQL_TRY(pages::valid_database_name(file_name(text)));
    return Mapping{text};
  }
  Mapping mapping{.literal = true};
  std::size_t end = text.find('?');
  if (!base::decode_percent(text.substr(0, end).substr(kScheme.size()), false, mapping.path) ||
      file_name(mapping.path).empty() || mapping.path.find('\0') != std::string::npos)
    return base::make_error(base::Code::kArgument, "\"" + text + "\": expected file:<percent-encoded path of a file>");
  while (end != std::string::npos) {
    const std::size_t begin = end + 1;
    end = text.find('&', begin);
    HQL_TRY(add_parameter(mapping, text.substr(begin, end - begin)));
  }
  HQL_TRY(pages::valid_database_name(database_of(mapping, "")));
  if (!mapping.pattern.empty()) HQL_TRY(pattern_of(mapping).check());
  HQL_TRY(parse_plain_request(nullptr, mapping));
  return mapping;
}

std::string uri_of(const Mapping& mapping) {
  std::string query = mapping.name.empty() ? "" : "&name=" + base::encode_percent(mapping.name);
  if (!mapping.pattern.empty()) query += "&pattern=" + base::encode_percent(mapping.pattern);
  for (const auto& [key, value] : mapping.parameters) query += "&" + key + "=" + base::encode_percent(value);
  if (!query.empty()) query[0] = '?';
  return std::string(kScheme) + base::encode_percent(mapping.path, "/") + query;
}

base::Status set_mappings(sqlite3_vfs* lower, const std::vector<std::string>& texts) {
  std::vector<Entry> entries;
  std::map<std::string, std::string> places;  // by name
  for (const std::string& text : texts) {
    HQL_ASSIGN(entry, make_entry(lower, text));
    if (entry.mapping.literal ? entry.mapping.pattern.empty()
                              : has_folder(entry.mapping) && !has_wildcard(file_name(text))) {
      const std::string& place = *entry.places.begin();
      const auto& [name, first] = *places.emplace(database_of(entry.mapping, place), place).first;
      if (first != place) return one_database(base::Code::kArgument, first, place, name);
    }
    entries.push_back(std::move(entry));
  }
  Mappings& all = mappings();
  const base::MutexLock lock(all.mutex);
  all.entries = std::move(entries);
  all.path_of_name.clear();
  return base::ok();
}

base::Result<std::optional<Mapping>> find_mapping(sqlite3_vfs* lower, const std::string& path) {
  Mappings& all = mappings();
  const base::MutexLock lock(all.mutex);
  for (Entry& entry : all.entries) {
    if (!entry.mapping.pattern.empty()) {
      const std::optional<std::string> member = member_of(lower, entry, path);
      if (!member) continue;
      HQL_ASSIGN(name, pattern_of(entry.mapping).database_of(*member));
      return std::optional(found_at(path, name, entry.mapping));
    }
    const std::optional<std::string> identity = identity_in(lower, entry, path);
    if (!identity) continue;
    const auto& [name, first] = *all.path_of_name.emplace(database_of(entry.mapping, path), *identity).first;
    if (first != *identity) return one_database(base::Code::kRefused, first, *identity, name);
    return std::optional(found_at(path, name, entry.mapping));
  }
  return std::optional<Mapping>();
}

}  // namespace vfs
