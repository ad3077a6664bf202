// See hiqlite_data.h. formats.md, "Position of Hiqlite", has the file that is written here.
#include "server/start/hiqlite_data.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "node/config/hiqlite_keys.h"

namespace server {
namespace {

using base::Code;
using base::Result;
using base::Status;
using exec::HiqliteDirectory;
using Path = std::filesystem::path;
using Warnings = std::vector<std::string>;

constexpr char kNote[] = "hiqlite-position";
constexpr std::size_t kNoteSizeMax = 8192;
constexpr std::string_view kFile = "file:";

Path full_path(const Path& path) {
  std::error_code failed;
  const Path full = std::filesystem::absolute(path / "", failed);
  return failed ? path : full.lexically_normal().parent_path();
}

// Hiqlite takes a relative data_dir from the current directory, and we from the folder of the configuration file.
std::vector<Path> places(const node::Config& config) {
  const Path own = full_path(config.data_dir);
  std::vector<Path> all = {own, own.parent_path()};
  if (own == "/data") all.emplace_back("/app/data");  // the volumes of our container image and of Hiqlite's
  if (config.overridden.count("data_dir") != 0) return all;
  const std::string folder = config.source.substr(0, config.source.rfind('/') + 1);
  if (config.like_hiqlite())
    all.push_back(full_path(Path(folder) / config.data_dir));  // it may have run in that folder
  if (!config.data_dir.starts_with(folder)) return all;
  const Path written = Path(config.data_dir.substr(folder.size())).lexically_normal();
  if (written != Path(node::Config().data_dir).lexically_normal()) {
    all.push_back(full_path(written));
  } else {
    all.push_back(full_path(node::kHiqliteDataDir));
    all.push_back(own.parent_path() / node::kHiqliteDataDir);
  }
  return all;
}

std::string named_file(const node::Config& config) {
  return config.backup_restore.starts_with(kFile) ? config.backup_restore.substr(kFile.size()) : "";
}

std::optional<HiqliteDirectory> find_directory(const node::Config& config) {
  for (const Path& place : places(config))
    if (const HiqliteDirectory directory(place.string()); directory.exists()) return directory;
  return std::nullopt;
}

// What is missing for the node to take it over, as " HQL_X=y" each. Its files must be with those of Hiqlite: in a container, only that
// place is known to be a volume.
std::string missing_settings(const HiqliteDirectory& directory, const std::string& name, const node::Config& config) {
  const Path own = full_path(config.data_dir);
  const bool is_there = directory.path() == own || directory.path() == own.parent_path();
  return (is_there ? "" : " HQL_DATA_DIR=" + directory.path()) +
         (name.empty() || name == config.filename_db ? "" : " HQL_FILENAME_DB=" + name);
}

// The name of its database; "": it has none.
Result<std::string> database_name(const HiqliteDirectory& directory, const node::Config& config) {
  HQL_ASSIGN(names, directory.databases());
  if (names.empty()) return std::string();
  return std::count(names.begin(), names.end(), config.filename_db) != 0 ? config.filename_db : names.front();
}

bool has_databases(const node::Config& config) {
  const auto names = base::posix_env().list(config.data_dir + "/db");
  return names && !names->empty();
}

// What a node can tell without the others.
Status check_source(const HiqliteData& data, const node::Config& config) {
  HQL_ASSIGN(position, data.directory.position(data.file));
  const std::size_t nodes = std::max<std::size_t>(config.nodes.size(), 1);
  if (config.join.empty() && position.quorum > nodes)
    return base::make_error(Code::kRefused, "this directory may lack writes that other nodes of Hiqlite have; start " +
                                                std::to_string(position.quorum) +
                                                " or more `nodes`, each on the directory of one of them" +
                                                data.directory.way_around());
  if (config.embedded() && position.applied < position.written)
    return data.directory.is_behind(position.applied, position.written);
  return {};
}

base::Error beside(const HiqliteDirectory& directory, const base::Error& why) {
  return base::make_error(Code::kConfig, "\"" + directory.path() +
                                             "\" is a data directory of Hiqlite (state_machine, logs), and this node "
                                             "does not start empty beside it: " +
                                             why.message);
}

Status refuse_empty_start(const HiqliteDirectory& directory, const node::Config& config) {
  HQL_ASSIGN(name, database_name(directory, config));
  HQL_TRY(check_source({directory, name.empty() ? "" : directory.database_folder() + "/" + name}, config));
  const std::string what =
      name.empty() ? "it has only caches, which do not move; to start without them" : "to take its database over";
  return base::make_error(Code::kConfig, what + ", start each node with HQL_BACKUP_RESTORE=" + kTakeOver +
                                             missing_settings(directory, name, config) +
                                             " (the files of Hiqlite are only read). To leave it alone, give data_dir "
                                             "an absolute path elsewhere");
}

// Somebody went back to Hiqlite, and has now come here again.
Result<Warnings> check_note(const node::Config& config, const std::string& path) {
  HQL_ASSIGN(bytes, base::read_file(base::posix_env(), path, kNoteSizeMax));
  const std::string note(base::text_of(bytes));
  const std::size_t space = note.find(' ');
  const HiqliteDirectory directory(note.substr(space + 1));
  if (space == std::string::npos || !directory.exists()) return Warnings();
  const auto written = directory.last_write();
  if (!written) return Warnings{"cannot tell whether Hiqlite has run since its data moved: " + written.error().message};
  if (*written == 0 || std::to_string(*written) == note.substr(0, space)) return Warnings();
  return base::make_error(Code::kConfig, "Hiqlite has written to \"" + directory.path() +
                                             "\" since its data moved to data_dir \"" + config.data_dir +
                                             "\", which lacks these writes. To take its data over again, give every "
                                             "node a new data_dir inside that directory, and HQL_BACKUP_RESTORE=" +
                                             kTakeOver + ". To go on without them, remove " + path);
}

}  // namespace

bool takes_over_hiqlite(const node::Config& config) {
  const std::string file = named_file(config);
  return config.backup_restore == kTakeOver || (!file.empty() && !HiqliteDirectory::around(file).path().empty());
}

Result<HiqliteData> hiqlite_data_of(const node::Config& config) {
  if (const std::string file = named_file(config); !file.empty()) {
    if (::access(file.c_str(), R_OK) == 0) return HiqliteData{HiqliteDirectory::around(file), file};
    return base::make_error(Code::kNotFound, "\"" + file + "\" cannot be read here");
  }
  const auto directory = find_directory(config);
  if (!directory)
    return base::make_error(Code::kNotFound, "there is no data directory of Hiqlite at data_dir \"" + config.data_dir +
                                                 "\"; set data_dir to the one that Hiqlite had");
  HQL_ASSIGN(name, database_name(*directory, config));
  const std::string file = name.empty() ? "" : directory->database_folder() + "/" + name;
  const std::string missing = missing_settings(*directory, name, config);
  if (missing.empty()) return HiqliteData{*directory, file};
  return base::make_error(Code::kConfig, "Hiqlite has its data in \"" + (file.empty() ? directory->path() : file) +
                                             "\"; start the node with" + missing);
}

Result<Warnings> check_hiqlite_data(const node::Config& config) {
  const std::string note = config.data_dir + "/" + kNote;
  if (::access(note.c_str(), F_OK) == 0) return check_note(config, note);
  const auto directory = find_directory(config);
  if (has_databases(config)) {
    if (!directory || !config.backup_restore.empty()) return Warnings();
    return Warnings{"\"" + directory->path() + "\" is a data directory of Hiqlite, which is not used: this node has " +
                    "databases of its own"};
  }
  if (takes_over_hiqlite(config)) {
    const auto data = hiqlite_data_of(config);
    // A new node of a cluster gets the data from the others.
    if (!data && data.error().code == Code::kNotFound && !config.embedded()) return Warnings{data.error().message};
    const Status usable = data ? check_source(*data, config) : data.error();
    if (usable) return Warnings();
    return base::key_error(Code::kConfig, "backup_restore",
                           " = \"" + config.backup_restore + "\": " + usable.error().message);
  }
  if (!directory) return Warnings();
  if (config.backup_restore.empty() || config.backup_restore == "latest_or_empty")
    return beside(*directory, refuse_empty_start(*directory, config).error());
  return Warnings{"\"" + directory->path() + "\" is a data directory of Hiqlite, and may be newer than what " +
                  "backup_restore names; \"" + kTakeOver + "\" would take it over"};
}

Status note_hiqlite_data(const node::Config& config) {
  const auto taken = takes_over_hiqlite(config) ? hiqlite_data_of(config) : base::make_error(Code::kNotFound, "");
  const auto directory = taken ? taken->directory : find_directory(config);
  if (!directory || ::access((config.data_dir + "/" + kNote).c_str(), F_OK) == 0) return {};
  HQL_ASSIGN(written, directory->last_write());
  return base::write_file_atomic(base::posix_env(), config.data_dir, kNote,
                                 base::view_of(std::to_string(written) + " " + directory->path()));
}

}  // namespace server
