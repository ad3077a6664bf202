// See own_files.h.
#include "node/storage/own_files.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/file_names.h"

namespace node {
namespace {

// The first 16 bytes, or fewer. Nothing: it is no file that can be read.
std::optional<std::string> file_head(base::Env& env, const std::string& path) {
  const auto file = env.open(path, base::OpenMode::kReadOnly);
  if (!file) return std::nullopt;
  base::Bytes bytes(16);
  const auto size = (*file)->read(0, bytes);
  if (!size) return std::nullopt;
  return std::string(base::text_of(bytes).substr(0, *size));
}

bool file_begins_with(base::Env& env, const std::string& path, std::string_view magic) {
  return file_head(env, path).value_or("").starts_with(magic);
}

bool is_segment_name(std::string_view name) {
  return base::is_hex16(name.substr(0, 16)) && name.substr(16).starts_with(".seg");
}

bool is_log_file(std::string_view name) {
  const std::string_view spare = base::without_suffix(name, {".free", ".tmp", ".tmp.migrated"});
  return is_segment_name(name) || name == "room.tmp" || (spare != name && base::is_decimal(spare));
}

// A journal or a file of checksums counts by its name, so that it follows its database also after a crash.
bool is_database_file(base::Env& env, const std::string& path, std::string_view name) {
  if (base::without_journal_suffix(name) != name || name.ends_with(".sums") || name.ends_with(".db") ||
      name.find(".set-aside-") != std::string_view::npos)
    return true;
  const auto has_sums = env.exists(path + ".sums");
  return !has_sums || *has_sums || file_begins_with(env, path, "SQLite format 3");
}

// Any one sign is enough: damage may have taken the others.
bool was_used_by_node(base::Env& env, const std::string& dir) {
  const auto has = [&](const char* folder, const auto& matches) {
    const auto names = env.list(dir + folder);
    return names && std::any_of(names->begin(), names->end(), matches);
  };
  return file_begins_with(env, dir + "/id", "HQLID") || file_begins_with(env, dir + "/meta", "HQLMETA") ||
         file_begins_with(env, dir + "/lock", "pid ") || has("/log", is_segment_name) ||
         has("/db", [](const std::string& name) { return name.ends_with(".sums"); });
}

// "": there is none. Empty files and folders are free.
std::string find_taken_name(base::Env& env, const std::string& dir) {
  const std::string inside = dir + "/";
  for (const char* const name :
       {"db", "log", "shared", "kv", "id", "meta", "lock", "sock", "node.json", "reserve", "end-of-life", "superseded",
        "listed", "paths", "writers", "users", "server", "importers", "sessions"}) {
    const auto names = env.list(inside + name);
    if (names && !names->empty()) return std::string(name).append("/").append(names->front());
    const bool is_only_locked = std::string_view(name) == "users" || std::string_view(name) == "server";
    if (!names && !is_only_locked && !file_head(env, inside + name).value_or("").empty()) return name;
  }
  return {};
}

}  // namespace

bool is_own_file(base::Env& env, const std::string& dir, const std::string& folder, const std::string& name) {
  if (folder == "log") return is_log_file(name);
  if (folder == "db") return is_database_file(env, dir + "/db/" + name, base::without_suffix(name, {".tmp"}));
  if (folder == "shared") return base::is_hex16(base::without_suffix(name, {".tmp"}));
  if (folder == "kv") return base::without_journal_suffix(name) == "store.db";
  return true;
}

base::Result<std::vector<std::string>> own_files(base::Env& env, const std::string& dir, const std::string& folder) {
  HQL_ASSIGN(there, env.exists(dir + "/" + folder));
  if (!there) return std::vector<std::string>();
  HQL_ASSIGN(names, env.list(dir + "/" + folder));
  std::erase_if(names, [&](const std::string& name) { return !is_own_file(env, dir, folder, name); });
  return std::move(names);
}

base::Result<bool> quarantine(base::Env& env, const std::string& dir, const std::string& name,
                              const std::string& suffix) {
  const std::string from = name + "/";
  const std::string to = name + suffix + "/";
  const std::string path = dir + "/" + name;
  std::vector<base::Rename> own;
  const auto inside = env.list(path);
  if (inside)
    for (const std::string& file : *inside)
      if (is_own_file(env, dir, name, file)) own.push_back({from + file, to + file});
  if (!inside || own.size() == inside->size()) {
    HQL_ASSIGN(renamed, base::set_aside(env, dir, {{name, name + suffix}}));
    return !renamed.empty();
  }
  if (own.empty()) return false;
  HQL_TRY(env.make_dir(path + suffix));
  HQL_TRY(env.sync_dir(dir));
  HQL_TRY(base::set_aside(env, dir, std::move(own)));
  HQL_TRY(env.sync_dir(path + suffix));
  HQL_TRY(env.sync_dir(path));
  return true;
}

base::Status check_names_are_free(base::Env& env, const std::string& dir) {
  if (was_used_by_node(env, dir)) return {};
  const std::string taken = find_taken_name(env, dir);
  // Look again: another process may have begun the first start meanwhile.
  if (taken.empty() || was_used_by_node(env, dir)) return {};
  return base::make_error(base::Code::kConfig,
                          "data_dir \"" + dir + "\" has \"" + taken +
                              "\", which is no file of a node, in a place that the node needs: give the node a "
                              "directory of its own, for example " +
                              dir + "/hiqlite-data. Nothing was changed");
}

}  // namespace node
