// See preloading.h.
#include "cli/run/preloading.h"

#include <elf.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <string_view>
#include <system_error>

#include "cli/host.h"
#include "cli/run/child.h"
#include "ext/preload/elf_symbols.h"
#include "ext/preload/stand_in.h"

namespace cli {
namespace {

namespace fs = std::filesystem;

constexpr char kLibrary[] = "libhiqlite-preload.so";

std::string find_in_path(const std::string& command) {
  if (command.find('/') != std::string::npos) return command;
  const char* const folders = std::getenv("PATH");
  std::istringstream list(folders != nullptr ? folders : "/bin:/usr/bin");
  for (std::string folder; std::getline(list, folder, ':');)
    if (std::string path = (fs::path(folder) / command).string(); ::access(path.c_str(), X_OK) == 0) return path;
  return {};
}

// The name of an internal function: SQLite itself has it, and programs that only use SQLite do not. Nor may this program.
bool contains_sqlite(std::string_view file) {
  std::string name = "sqlite-rename-column";
  std::replace(name.begin(), name.end(), '-', '_');
  return ::memmem(file.data(), file.size(), name.data(), name.size()) != nullptr;
}

// Empty: nothing is known against it.
std::string why_unreached(std::string_view file, const struct stat& info) {
  if (!file.starts_with(ELFMAG)) return {};
  const bool other_user = (info.st_mode & S_ISUID) != 0 && info.st_uid != ::getuid();
  if (other_user || ((info.st_mode & S_ISGID) != 0 && info.st_gid != ::getgid()))
    return "is setuid or setgid, so the system ignores LD_PRELOAD. Run a copy without that bit";
  SqliteSymbols symbols{};
  const bool is_dynamic = has_elf_interpreter(file.data(), file.size()) != 0;
  if ((is_dynamic && find_sqlite_symbols(file.data(), file.size(), &symbols) != 0) || !contains_sqlite(file)) return {};
  if (is_dynamic)
    return std::string("has a SQLite of its own without symbols, which cannot be reached. ") + kReachRemedy;
  return "has a SQLite of its own and is linked fully statically, so it loads no library. Build it with dynamic "
         "linking and SQLite's C code (Go: CGO_ENABLED=1 and mattn/go-sqlite3), and keep its symbols";
}

void set_variable(std::vector<std::string>& environment, const std::string& name, const std::string& value) {
  std::erase_if(environment, [&name](const std::string& each) { return each.starts_with(name + "="); });
  environment.push_back(name + "=" + value);
}

std::string sql_text(const std::string& text) {
  std::string literal = "'";
  for (const char c : text) literal.append(c == '\'' ? 2 : 1, c);
  return literal + "'";
}

}  // namespace

base::Status check_reach(const std::string& command) {
  const std::string path = find_in_path(command);
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return {};  // its start will say why
  struct stat info {};
  const auto size = static_cast<std::size_t>(::fstat(fd, &info) == 0 ? info.st_size : 0);
  void* const file = ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  ::close(fd);
  if (file == MAP_FAILED) return {};
  const std::string why = why_unreached({static_cast<const char*>(file), size}, info);
  ::munmap(file, size);
  return why.empty() ? base::ok() : base::make_error(base::Code::kRefused, path + " " + why);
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
  if (::mkdtemp(folder.data()) != nullptr) link_folder_ = folder;
  const std::string link = folder + "/" + kLibrary;
  if (link_folder_.empty() || ::symlink(library_.c_str(), link.c_str()) != 0)
    return base::make_error(base::Code::kIo, "LD_PRELOAD cannot hold the path " + library_ +
                                                 ", and no link to it can be made in /tmp: " + std::strerror(errno));
  library_ = link;
  return {};
}

std::vector<std::string> Preloading::environment(const std::string& data_dir,
                                                 const std::vector<vfs::Mapping>& mappings) const {
  std::string sql = "SELECT hql_remote(" + sql_text("unix:" + data_dir) + ", '{\"lazy\":true}'), hql_default_vfs(1";
  std::string files = "/";
  for (const vfs::Mapping& mapping : mappings) {
    sql += ", " + sql_text(vfs::uri_of(mapping));
    files += fs::path(mapping.path).filename().string() + "/";
  }
  std::vector<std::string> environment = own_environment();
  const char* const others = std::getenv("LD_PRELOAD");
  set_variable(environment, "LD_PRELOAD", others != nullptr && *others != '\0' ? others + (":" + library_) : library_);
  set_variable(environment, HQL_RUN_SQL, sql + ")");
  set_variable(environment, HQL_RUN_FILES, files);
  return environment;
}

}  // namespace cli
