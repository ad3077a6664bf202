// hiqlite leave: puts a plain SQLite file with the data in the place of a placeholder.
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "base/os/named_file.h"
#include "cli/run/adoption.h"
#include "cli/run/child.h"
#include "cli/run/database_listing.h"
#include "cli/run/mapped_path.h"
#include "cli/run/node_keeper.h"
#include "cli/transfer/session.h"
#include "client/rpc/queries.h"
#include "exec/copy.h"
#include "server/mark.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

bool pause_for_node() {
  constexpr int kPauseMs = 100;
  ::poll(nullptr, 0, kPauseMs);
  return true;
}

base::Status may_leave(const MappedPath& mapped, const std::string& data_dir) {
  if (server::is_marked(data_dir, mapped.mark()))
    return base::make_error(base::Code::kBusy, "`hiqlite run` still uses " + mapped.given +
                                                   " on this node; stop the program here and on all other nodes first");
  if (mapped.is_pattern()) return {};
  const std::string place = mapped.place();
  const vfs::AtPath found = vfs::look_at(place);
  if (found != vfs::AtPath::kNothing && found != vfs::AtPath::kEmpty && !vfs::read_placeholder(place))
    return base::make_error(
        base::Code::kExists,
        mapped.given +
            " is no placeholder, and stays as it is. To replace it with the data of the cluster, move it away first");
  const vfs::PathRecord record(data_dir);
  const bool is_known = mapped.is_named || record.has_path(mapped.name, place);
  if (const auto other = is_known ? std::nullopt : record.other_path(mapped.name, place))
    return base::make_error(base::Code::kExists, "the database " + mapped.name + " belongs to " + *other +
                                                     "; name the one that you mean: --db " + mapped.given + "=NAME");
  for (const char* const suffix : {"-wal", "-journal"})
    if (!vfs::is_missing(vfs::look_at(place + suffix)))
      return base::make_error(base::Code::kExists, place + suffix + " would damage the file; move it away first");
  return {};
}

// Only a whole file gets the name. It has the mode and owner of the placeholder, which has that of an imported file.
base::Status write_back(const MappedPath& mapped, const Session& session) {
  HQL_TRY(rpc::wait_readable(asker(session.config, session.config.commit_timeout_ms), {mapped.name}, rpc::kAcknowledged,
                             static_cast<std::uint32_t>(session.config.commit_timeout_ms)));
  if (!mapped.is_member) session.supervisor.progress("exporting", 0, 0);
  return base::replace_file(mapped.place(), [&](const std::string& temporary) {
    const auto pages = exec::export_file(mapped.name, temporary, {});
    return pages ? base::ok() : session.supervisor.explain(pages.error());
  });
}

// For a file of a pattern. After an interruption some are plain already. The others that have no database become what SQLite would have left.
bool needs_data(const MappedPath& mapped, const Names& existing, const std::string& data_dir) {
  const vfs::AtPath found = vfs::look_at(mapped.path);
  if (found == vfs::AtPath::kOther) std::printf("%s is no placeholder, and stays as it is.\n", mapped.given.c_str());
  if (found == vfs::AtPath::kOther) return false;
  if (existing.count(mapped.name) != 0 || !vfs::PathRecord(data_dir).has_path(mapped.name, mapped.place())) return true;
  if (found == vfs::AtPath::kReserved) return ::truncate(mapped.path.c_str(), 0) != 0;
  std::printf("The database %s was dropped; removing %s.\n", mapped.name.c_str(), mapped.given.c_str());
  return ::unlink(mapped.path.c_str()) != 0;
}

// A pattern may have databases whose placeholders this machine has not got yet.
base::Result<std::vector<MappedPath>> files_to_leave(const std::vector<MappedPath>& paths, const Session& session) {
  const std::string& data_dir = session.config.data_dir;
  HQL_ASSIGN(existing, across_restart([&] { return existing_of(data_dir, paths); }, pause_for_node));
  HQL_ASSIGN(files, files_of(paths, existing));
  std::erase_if(files,
                [&](const MappedPath& mapped) { return mapped.is_member && !needs_data(mapped, existing, data_dir); });
  for (const MappedPath& mapped : files) {
    HQL_TRY(may_leave(mapped, data_dir));
    HQL_TRY(across_restart([&] { return check_origin(mapped, data_dir); }, pause_for_node));
    if (existing.count(mapped.name) == 0)
      return base::make_error(base::Code::kNotFound,
                              "the node of " + data_dir + " has no database " + mapped.name +
                                  (vfs::look_at(mapped.path) == vfs::AtPath::kNothing
                                       ? ", and there is no file " + mapped.given + "; check --db"
                                       : "; the text in " + mapped.given + " names its database and node"));
  }
  if (files.empty())
    return base::make_error(base::Code::kNotFound,
                            "the node of " + data_dir + " has no database for a placeholder of " + paths[0].given);
  return files;
}

base::Result<std::string> leave(const Parsed& parsed, const std::vector<MappedPath>& paths, Session& session) {
  HQL_ASSIGN(files, files_to_leave(paths, session));
  for (const MappedPath& mapped : files) {
    std::error_code ignored;
    if (mapped.is_member)
      std::filesystem::create_directories(std::filesystem::path(mapped.path).parent_path(), ignored);
    HQL_TRY(across_restart([&] { return write_back(mapped, session); }, pause_for_node));
    session.clear_progress();
    std::printf("%s is a plain SQLite file again.\n", mapped.given.c_str());
  }
  std::puts("A plain file misses the later writes of a program that still runs on another node.");
  std::printf("%s: %s\n", files.size() == 1 ? "The database stays. To drop it" : "The databases stay. To drop one",
              drop_command(config_option(parsed), files[0].name).c_str());
  return std::string();
}

}  // namespace

int run_leave(const Parsed& parsed) {
  const auto paths = mapped_paths(parsed);
  if (!paths) return usage_error(*parsed.command, paths.error().message);
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  for (const MappedPath& mapped : *paths)
    if (const auto may = may_leave(mapped, config->data_dir); !may) return report(may.error());
  if (const auto user = user_for_root(config->data_dir); user && !become(*user))
    return report(base::make_error(base::Code::kPermission,
                                   "cannot change to the user of " + config->data_dir + ": " + std::strerror(errno)));
  Parsed first = parsed;
  first.options["db"] = paths->front().name;
  const int code = run_session(first, [&](Session& session) { return leave(parsed, *paths, session); });
  if (code == kNoQuorumExit)
    std::fputs("Only a quorum knows the last commit. Start the other nodes, as `hiqlite serve` does, and leave again\n",
               stderr);
  return code;
}

}  // namespace cli
