// Finds the data that a node holds and does not use (held_data.h).
#include "node/storage/held_data.h"

#include <cstddef>
#include <set>
#include <string_view>
#include <vector>

#include "base/text/quoting.h"
#include "node/storage/own_files.h"

namespace node {
namespace {

constexpr std::string_view kAside = ".aside-";
constexpr std::size_t kReasonMax = 4096;
constexpr std::size_t kSetsNamedMax = 4;  // a message stays readable

// A folder that cannot be listed may hold anything.
bool may_hold_files(base::Env& env, const std::string& path) {
  const auto names = env.list(path);
  return names ? !names->empty() : names.error().code != base::Code::kNotFound;
}

// The suffixes of the sets with data. Each has an end-of-life file, except those of earlier versions and those that a crash interrupted.
std::set<std::string> suffixes_with_data(base::Env& env, const std::string& prefix,
                                         const std::vector<std::string>& names) {
  std::set<std::string> suffixes;
  for (const std::string& name : names) {
    const std::size_t at = name.find(kAside);
    if (at == std::string::npos) continue;
    const std::string part = name.substr(0, at);
    if (part == "end-of-life" || ((part == "db" || part == "shared") && may_hold_files(env, prefix + name)))
      suffixes.insert(name.substr(at));
  }
  return suffixes;
}

std::string describe(base::Env& env, const std::string& dir, const std::string& suffix) {
  const auto reason = base::read_file(env, dir + "/end-of-life" + suffix, kReasonMax);
  const std::string why = reason ? std::string(base::text_of(*reason)) : "an earlier start could not use these files";
  return dir + "/*" + suffix + " (quarantined: " + why + ")";
}

}  // namespace

base::Result<HeldData> find_held_data(base::Env& env, const std::string& dir, const wal::Recovered& log) {
  HQL_ASSIGN(names, env.list(dir));
  const std::set<std::string> suffixes = suffixes_with_data(env, dir + "/", names);
  HeldData held;
  std::size_t named = 0;
  for (const std::string& suffix : suffixes) {
    if (++named > kSetsNamedMax) break;
    held.what += named > 1 ? ", " : "";
    held.what += describe(env, dir, suffix);
  }
  if (named > kSetsNamedMax) held.what += ", and more";
  held.databases = dir + "/db" + (suffixes.size() == 1 ? *suffixes.begin() : ".aside-<suffix>");
  if (held || !log.entries.empty() || log.floor.index) return held;
  // A copy from another node was interrupted: its databases come before its log (node/snapshot/catchup.h).
  HQL_ASSIGN(databases, own_files(env, dir, "db"));
  if (databases.empty()) return held;
  return HeldData{dir + "/db (an unfinished snapshot transfer)", "<a copy that you made of " + dir + "/db>"};
}

std::string recovery_steps(const std::string& databases) {
  return "run `hiqlite bootstrap --force --yes -c CONFIG` on one node, which forms an empty cluster, and import each "
         "database "
         "on the node with the newest data: SELECT hql_import(" +
         base::sql_text(databases + "/NAME") + ", 'NAME'); see docs/operations/disaster-recovery.md";
}

std::string if_all_logs_are_damaged() {
  return "If no node has an intact log, stop all nodes, move each data_dir away, start them, and import each database "
         "on the node with the newest data: SELECT hql_import('<where you moved it>/db/NAME', 'NAME')";
}

}  // namespace node
