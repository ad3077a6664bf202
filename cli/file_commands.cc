// dump, verify, rebuild: the files of a stopped node.
#include <cstdio>

#include "base/os/posix_env.h"
#include "cli/command.h"
#include "cli/node_files.h"
#include "cli/run/mapped_path.h"
#include "pages/files.h"
#include "pages/tx.h"
#include "server/start/data_dir_lock.h"
#include "wal/log.h"

namespace cli {
namespace {

// Where the files are: the data directory of -c FILE, or the
// directory given as an argument, which may also be a log alone.
struct Place {
  std::string data_dir;  // "" when there is only a log
  std::string log;
};
base::Result<Place> place_of(const Parsed& parsed) {
  std::string dir;
  if (!parsed.words.empty()) {
    dir = parsed.words[0];
  } else {
    HQL_ASSIGN(config, load_config(parsed));
    dir = config.data_dir;
  }
  HQL_ASSIGN(below, base::posix_env().exists(dir + "/log"));
  return below ? Place{dir, dir + "/log"} : Place{"", dir};
}

void print_line(const std::string& line) { std::printf("%s\n", line.c_str()); }

}  // namespace

int run_dump(const Parsed& parsed) {
  const auto place = place_of(parsed);
  if (!place) return report(place.error());
  if (!place->data_dir.empty())
    if (const auto status = dump_node_files(base::posix_env(), place->data_dir, print_line); !status)
      return report(status.error());
  const auto status = wal::dump(base::posix_env(), place->log, print_line);
  return status ? int{kOk} : report(status.error());
}

int run_verify(const Parsed& parsed) {
  const auto place = place_of(parsed);
  if (!place) return report(place.error());
  base::Status status = base::ok();
  if (!place->data_dir.empty()) status = verify_node_files(base::posix_env(), place->data_dir, print_line);
  if (status) status = wal::verify(base::posix_env(), place->log);
  if (!status) {
    report(status.error());
    return kCorruptExit;
  }
  print_line(place->log + ": ok");
  return kOk;
}

int run_rebuild(const Parsed& parsed) {
  if (parsed.words.size() + parsed.every.count("db") != 1)
    return usage_error(*parsed.command, "the name of a database is required, once");
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  base::Env& env = base::posix_env();
  const std::string dir = config->data_dir + "/db";
  const std::string name = parsed.has("db") ? parsed.get("db") : parsed.words[0];
  if (const auto valid = pages::valid_database_name(name); !valid) return report(valid.error());
  const auto there = env.exists(config->data_dir);
  if (!there) return report(there.error());
  if (!*there)
    return report(
        base::make_error(base::Code::kNotFound,
                         "data_dir \"" + config->data_dir + "\" does not exist; name the node with -c or --data-dir"));
  // A running node has these files open, so take its lock first.
  const auto lock = server::DataDirLock::take(config->data_dir, config->node_id);
  if (!lock) return report(lock.error());
  if (is_only_copy(env, config->data_dir, name))
    return report(base::make_error(
        base::Code::kRefused,
        "database " + name +
            " cannot be rebuilt: the log was compacted, and this node is the only voter, or was removed. "
            "Nothing was changed. "
            "On the only voter, start the node, get a file with `hiqlite restore" +
            config_option(parsed) + " --db " + name + " -o restored.db`, drop the database, and import that file"));
  const auto moved = pages::set_aside(env, dir, name, ".set-aside-" + base::hex16(env.random()));
  if (!moved) return report(moved.error());
  if (moved->empty())
    return report(
        base::make_error(base::Code::kNotFound, dir + "/" + name +
                                                    " does not exist, nor a file that belongs to it; give the name "
                                                    "of a database of this node"));
  for (const base::Rename& each : *moved)
    std::printf("%s/%s -> %s/%s\n", dir.c_str(), each.from.c_str(), dir.c_str(), each.to.c_str());
  std::printf("start the node: it rebuilds \"%s\" from its log, or from a snapshot of the leader\n", name.c_str());
  return kOk;
}

}  // namespace cli
