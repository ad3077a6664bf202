// See verdict.h.
#include "cli/check/verdict.h"

#include <algorithm>
#include <cstdio>

#include "cli/mount/mounting.h"
#include "cli/run/database_header.h"
#include "ext/loader/host.h"
#include "ext/preload/settings.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

// Why the launcher could not replicate the program.
struct Objection {
  std::string text = {};  // empty: it could
  bool mount_helps = false;
};

// The reserved bytes 72 to 91 are zero. They give away a cipher that leaves the first bytes readable.
bool has_sqlite_header(const std::string& path) {
  const std::string header = database_header(path);
  return !header.empty() && header.find_first_not_of('\0', 72) >= 92;
}

bool is_wanted(const std::vector<MappedPath>& wanted, const std::string& path) {
  const auto file = file_at(wanted, path);
  return wanted.empty() || !file || *file;
}

bool opens(const Finding& finding, const std::vector<MappedPath>& wanted) {
  return std::any_of(finding.databases.begin(), finding.databases.end(),
                     [&wanted](const std::string& path) { return is_wanted(wanted, path); });
}

bool is_opened(const Observation& seen, const std::vector<MappedPath>& wanted) {
  return std::any_of(seen.findings.begin(), seen.findings.end(),
                     [&wanted](const auto& each) { return opens(each.second, wanted); });
}

std::string describe(const std::string& file, const Finding& finding) {
  std::string problem = finding.problem;
  if (problem.empty() && finding.version != 0 && finding.version < ext::kSqliteVersionMin)
    problem = "SQLite " + ext::version_text(ext::kSqliteVersionMin) + " or newer is needed";
  std::string text = finding.is_executable  ? ""
                     : finding.version != 0 ? "SQLite " + ext::version_text(finding.version) + " in "
                                            : "SQLite in ";
  text += file +
          (!problem.empty()            ? ": NOT reached: " + problem
           : finding.is_executable     ? ": reached through the mount"
           : finding.databases.empty() ? ": found; it has opened no file"
                                       : ": reached") +
          "\n";
  std::size_t count = 0;
  for (const std::string& path : finding.databases) {
    const vfs::AtPath found = vfs::look_at(path);
    const bool is_mapped = found == vfs::AtPath::kPlaceholder || found == vfs::AtPath::kReserved;
    if (++count <= kListedMax)
      text += "  opens " + path + (is_mapped ? ", a placeholder, which only a run without --check can use" : "") + "\n";
  }
  return count > kListedMax ? text + "  and " + std::to_string(count - kListedMax) + " more\n" : text;
}

Objection objection_to_reader(const std::string& program, const std::string& path) {
  return {program + " reads " + path +
              " as an ordinary file, as for a header check or a copy, and would get the placeholder",
          true};
}

// Each database must be a plain SQLite file. Without the mount, only a reached SQLite may use it.
Objection objection_to_uses(const Observation& seen, const std::vector<MappedPath>& paths,
                            const std::set<std::string>& databases) {
  for (const std::string& path : databases) {
    if (const auto named = file_at(paths, path); !named) return {named.error().message};
    if (is_wanted(paths, path) && vfs::look_at(path) == vfs::AtPath::kPlaceholder && vfs::read_placeholder(path))
      return {
          path +
          " is a placeholder, so the program could not work; check it with a plain copy, as `hiqlite export` makes"};
    if (is_wanted(paths, path) && vfs::look_at(path) == vfs::AtPath::kOther && !has_sqlite_header(path))
      return {path +
              " is not a plain SQLite file. An encrypted database, as of SQLCipher, cannot be replicated: use no "
              "key, and encrypt the disk instead"};
  }
  for (const auto& [file, finding] : seen.findings)
    if (!finding.problem.empty() &&
        (opens(finding, paths) || (finding.is_executable && (paths.empty() || !is_opened(seen, paths)))))
      return {file + " is out of reach", finding.problem != NOTE_WITHOUT_LOCKS};
  for (const auto& [path, program] : seen.readers)
    if (is_wanted(paths, path) && (databases.contains(path) || (!paths.empty() && has_sqlite_header(path))))
      return objection_to_reader(program, path);
  return {};
}

Objection objection_to_mount(const Observation& seen, const std::vector<MappedPath>& paths,
                             std::set<std::string> databases) {
  for (const MappedPath& mapped : paths) {
    const std::string why = mapped.is_pattern() ? seen.mount_uses.objection_to_folder(mapped.place()) : "";
    if (!why.empty()) return {"the mount serves the whole folder of " + mapped.given + ", and the program " + why};
    if (!mapped.is_pattern()) databases.insert(mapped.place());
    if (!mapped.is_pattern() && is_unwritable(mapped.folder()) && !mapped.has_placeholder())
      return {"the folder of " + mapped.given + " is not writable, so it cannot get a placeholder; make it writable"};
  }
  for (const std::string& path : seen.mount_uses.copies())
    if (const auto file = file_at(paths, path);
        !seen.imports && file && *file && (*file)->is_member && has_sqlite_header(path))
      return {"the program copies a SQLite file to " + path +
              ", which the pattern matches. Give --import to make it a database too, or narrow the pattern"};
  for (const std::string& path : databases) {
    const auto file = file_at(paths, path);
    const std::string why = seen.mount_uses.objection_to(path, file && *file && (*file)->is_member);
    if (is_wanted(paths, path) && !why.empty())
      return {("the mount cannot serve " + path).append(": the program ").append(why)};
  }
  const std::string why = seen.has_user_namespace ? seen.mount_uses.objection_to_user_namespace() : "";
  return {why.empty() ? "" : "the mount needs a user namespace here, and the program " + why};
}

Objection objection(const Observation& seen, const std::vector<MappedPath>& paths) {
  std::set<std::string> databases;
  for (const auto& each : seen.findings) databases.insert(each.second.databases.begin(), each.second.databases.end());
  Objection found = objection_to_uses(seen, paths, databases);
  if (found.text.empty() && seen.uses_mount) found = objection_to_mount(seen, paths, databases);
  if (!found.text.empty()) {
    if (paths.empty() && (databases.size() > 1 || seen.findings.size() > 1))
      found.text += "; with --db, only the files that you name count";
    return found;
  }
  if (seen.code != 0)
    return {"the program has failed with exit code " + std::to_string(seen.code) +
            (seen.made_folder.empty() ? "" : ". " + advice_on_folder(seen.made_folder))};
  if (seen.findings.empty() && !seen.uses_mount)
    return {"no SQLite was found. The program has not used it yet, or it takes no file locks, as sql.js"};
  const std::string how = seen.uses_mount ? ", or not with SQLite's file locks, which the mount needs" : "";
  for (const MappedPath& mapped : paths)
    if (!is_opened(seen, {mapped})) return {"the program has not opened " + mapped.given + how};
  return {is_opened(seen, {}) ? "" : "the program has opened no database file" + how};
}

std::string advice_on_mount(Parsed parsed, const std::vector<MappedPath>& paths) {
  parsed.options["mount"] = "1";
  const auto mounts = choose_way(parsed, paths);
  return mounts ? "The mount serves such programs: add --mount, and check again.\n"
                : "The mount serves such programs, but this run cannot use " + mounts.error().message + ".\n";
}

}  // namespace

int report_verdict(const Observation& seen, const Parsed& parsed, const std::vector<MappedPath>& paths) {
  std::string text;
  for (const auto& [file, finding] : seen.findings) text += describe(file, finding);
  if (!seen.gap.empty())
    text += "The check is incomplete: " + seen.gap +
            ". It may have missed static programs, children with their own environment, and readers of the header.\n";
  std::set<std::string> together;
  for (const auto& [file, finding] : seen.findings)
    for (const std::string& path : finding.databases)
      if (is_wanted(paths, path) && seen.mount_uses.commits_with_another(path) && together.insert(path).second)
        text += "A transaction writes " + path +
                " and another file. On the mount each commits by itself, as in WAL mode.\n";
  const Objection found = objection(seen, paths);
  if (!found.text.empty()) {
    text += "Result: not ready: " + found.text + ".\n";
    if (found.mount_helps) text += advice_on_mount(parsed, paths);
  } else {
    text += seen.uses_mount ? "Result: ready, through the mount. " : "Result: ready. ";
    text += paths.empty() ? "Give --db for each file or folder to replicate, and --import for those that exist.\n"
                          : "Run it without --check, and with --import if its files exist.\n";
    text += "Its other files, such as uploads and search indexes, are not replicated.\n";
  }
  std::fputs(text.c_str(), stderr);
  return found.text.empty() ? kOk : kFailed;
}

}  // namespace cli
