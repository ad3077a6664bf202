// See preloading.h.
#include "cli/run/preloading.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "cli/host.h"
#include "cli/run/child.h"
#include "cli/run/mapped_path.h"
#include "exec/connection.h"
#include "ext/preload/settings.h"
#include "server/start/launcher_variables.h"

namespace cli {
namespace {

namespace fs = std::filesystem;

constexpr char kLibrary[] = "libhiqlite-preload.so";

}  // namespace

void set_variable(std::vector<std::string>& environment, const std::string& name, const std::string& value) {
  std::erase_if(environment, [&name](const std::string& each) { return each.starts_with(name + "="); });
  environment.push_back(name + "=" + value);
}

Preloading::~Preloading() {
  std::error_code ignored;
  if (!link_folder_.empty()) fs::remove_all(link_folder_, ignored);
}

base::Status Preloading::find_library() {
  library_ = (fs::path(extension_path()).parent_path() / kLibrary).string();
  if (!library_.starts_with('/') || ::access(library_.c_str(), R_OK) != 0)
    return base::make_error(base::Code::kNotFound, library_ +
                                                       " is missing; install it beside libhiqlite.so, in the "
                                                       "folder lib beside the folder of " +
                                                       own_program());
  if (library_.find_first_of(" :$") == std::string::npos) return {};
  std::string folder = "/tmp/hiqlite-run-XXXXXX";
  if (::mkdtemp(folder.data()) != nullptr && ::chmod(folder.c_str(), 0711) == 0)
    link_folder_ = folder;  // the program may change its user
  const std::string link = folder + "/" + kLibrary;
  if (link_folder_.empty() || ::symlink(library_.c_str(), link.c_str()) != 0)
    return base::make_error(base::Code::kIo, "LD_PRELOAD cannot hold the path " + library_ +
                                                 ", and no link to it can be made in /tmp: " + std::strerror(errno));
  library_ = link;
  return {};
}

base::Status Preloading::protect_node(const Parsed& parsed, const node::Config& config, const std::string& data_dir) {
  if (parsed.has("attach")) ::setenv(server::kAttachVariable, data_dir.c_str(), 1);
  allows_reset_ = parsed.has("allow-reset");
  return secrets_.start(parsed, config);
}

std::vector<std::string> Preloading::environment(const std::string& data_dir, const std::vector<vfs::Mapping>& mappings,
                                                 const std::string& launcher) const {
  const bool is_check = data_dir.empty();
  std::string sql = "SELECT ";
  if (!is_check) sql += "hql_remote(" + exec::quoted_text("unix:" + data_dir) + ", '{\"lazy\":true}'), ";
  sql += "hql_default_vfs(1";
  std::string files = is_check ? "check/" : "/";
  std::string patterns;
  std::string folders;
  for (const vfs::Mapping& mapping : mappings) {
    if (!is_check) sql += ", " + exec::quoted_text(vfs::uri_of(mapping));
    const MappedPath mapped{.path = mapping.path, .pattern = mapping.pattern};
    const fs::path folder = mapped.is_pattern() ? mapped.place() : mapped.folder();
    if (std::error_code error; !fs::exists(folder, error)) folders += folder.string() + "\n";
    if (mapped.is_pattern())
      patterns += mapped.shell_pattern() + "\n";
    else
      files += fs::path(mapping.path).filename().string() + "/" + fs::path(mapped.place()).filename().string() + "/";
  }
  std::vector<std::string> environment = secrets_.environment();
  const char* const others = std::getenv("LD_PRELOAD");
  set_variable(environment, "LD_PRELOAD", others != nullptr && *others != '\0' ? others + (":" + library_) : library_);
  set_variable(environment, HQL_RUN_SQL, sql + ")");
  set_variable(environment, HQL_RUN_FILES, files);
  set_variable(environment, HQL_RUN_PATTERNS, patterns);
  set_variable(environment, HQL_RUN_FOLDERS, folders);
  set_variable(environment, HQL_RUN_LAUNCHER, launcher);
  set_variable(environment, HQL_RUN_ALLOW_RESET, allows_reset_ ? "1" : "");
  if (is_check) set_variable(environment, "HQL_LOG_LEVEL", "error");  // no warning for each plain file
  return environment;
}

}  // namespace cli
