// hiqlite leave: puts a plain SQLite file with the data in the place of a placeholder.
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "base/os/posix_env.h"
#include "cli/run/adoption.h"
#include "cli/run/mapped_path.h"
#include "cli/transfer/session.h"
#include "exec/copy.h"
#include "server/mark.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace cli {
namespace {

base::Status may_leave(const MappedPath& mapped, const std::string& data_dir) {
  if (server::is_marked(data_dir, mapped.mark()))
    return base::make_error(base::Code::kBusy, "`hiqlite run` still uses the database " + mapped.name +
                                                   " on this node; stop the program here and on all other nodes first");
  const std::string place = mapped.place();
  const vfs::AtPath found = vfs::look_at(place);
  if (found != vfs::AtPath::kNothing && found != vfs::AtPath::kEmpty && !vfs::read_placeholder(place))
    return base::make_error(base::Code::kExists,
                            mapped.given + " is no placeholder, and stays as it is; move it away first");
  const vfs::PathRecord record(data_dir);
  const bool is_known = mapped.is_named || record.has_path(mapped.name, place);
  if (const auto other = is_known ? std::nullopt : record.other_path(mapped.name, place))
    return base::make_error(base::Code::kExists, "the database " + mapped.name + " belongs to " + *other +
                                                     "; name the one that you mean: --db " + mapped.given + "=NAME");
  for (const char* const suffix : {"-wal", "-journal"})
    if (::access((place + suffix).c_str(), F_OK) == 0)
      return base::make_error(base::Code::kExists, place + suffix + " would damage the file; move it away first");
  return {};
}

// Only a whole file gets the name. It has the mode of the placeholder, which has that of an imported file.
base::Status write_back(const MappedPath& mapped, const Session& session) {
  const std::string place = mapped.place();
  const std::string partial = place + ".partial-" + base::hex16(base::posix_env().random());
  session.supervisor.progress("exporting", 0, 0);
  const auto pages = exec::export_file(mapped.name, partial, {});
  if (struct stat former{}; ::stat(place.c_str(), &former) == 0) ::chmod(partial.c_str(), former.st_mode & 0777);
  const base::Status renamed =
      pages ? base::posix_env().rename(partial, place) : session.supervisor.explain(pages.error());
  if (!renamed) {
    std::remove(partial.c_str());
    return renamed.error();
  }
  return base::posix_env().sync_dir(std::filesystem::path(place).parent_path().string());
}

int leave(const Parsed& parsed, const MappedPath& mapped) {
  Parsed one = parsed;
  one.options["db"] = mapped.name;
  return run_session(one, [&](Session& session) -> base::Result<std::string> {
    HQL_TRY(check_origin(mapped, session.config.data_dir));
    if (!session.place.exists)
      return base::make_error(base::Code::kNotFound, "the node of " + session.config.data_dir + " has no database " +
                                                         mapped.name + "; the text in " + mapped.given +
                                                         " names its database and node");
    HQL_TRY(write_back(mapped, session));
    session.clear_progress();
    const std::string options = config_option(parsed);
    std::printf(
        "%s is a plain SQLite file again. It misses later writes of a program that still runs on another node.\n"
        "The database stays. To drop it, while `hiqlite serve%s` runs: hiqlite exec%s \"SELECT "
        "hql_drop_database('%s')\"\n",
        mapped.given.c_str(), options.c_str(), options.c_str(), mapped.name.c_str());
    return std::string();
  });
}

}  // namespace

int run_leave(const Parsed& parsed) {
  const auto paths = mapped_paths(parsed);
  if (!paths) return usage_error(*parsed.command, paths.error().message);
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  for (const MappedPath& mapped : *paths)
    if (const auto may = may_leave(mapped, config->data_dir); !may) return report(may.error());
  for (const MappedPath& mapped : *paths) {
    const int code = leave(parsed, mapped);
    if (code == kNoQuorumExit)
      std::fputs(
          "Only a quorum knows the last commit. Run `hiqlite serve -c FILE` on the other nodes, and leave again\n",
          stderr);
    if (code != kOk) return code;
  }
  return kOk;
}

}  // namespace cli
