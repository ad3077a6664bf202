// See program_file.h.
#include "cli/run/program_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string_view>

#include "cli/run/descriptor.h"
#include "ext/preload/sqlite_finder.h"

namespace cli {
namespace {

// The command in "#!/usr/bin/node" or "#!/usr/bin/env node". Empty: the file is no script.
std::string interpreter_of(const std::string& path) {
  std::array<char, 256> line{};  // as much as the system reads
  std::ifstream(path).getline(line.data(), line.size());
  if (line[0] != '#' || line[1] != '!') return {};
  std::istringstream words(&line[2]);
  std::string word;
  words >> word;
  while ((word.ends_with("/env") || word.starts_with('-')) && words >> word) continue;
  return word;
}

bool contains(std::string_view file, std::string_view text) {
  return ::memmem(file.data(), file.size(), text.data(), text.size()) != nullptr;
}

// The dynamic loader ignores LD_PRELOAD for a program that gains privileges.
std::string why_privileged(int fd, const struct stat& info, uid_t user) {
  if (struct statvfs mount{}; ::fstatvfs(fd, &mount) == 0 && (mount.f_flag & ST_NOSUID) != 0) return {};
  const bool other_user = (info.st_mode & S_ISUID) != 0 && info.st_uid != user;
  if (other_user || ((info.st_mode & S_ISGID) != 0 && info.st_gid != ::getgid()))
    return "is setuid or setgid, so the system ignores LD_PRELOAD. Run a copy without that bit";
  if (user == 0 || ::fgetxattr(fd, "security.capability", nullptr, 0) <= 0) return {};
  return "has file capabilities (see getcap), so the system ignores LD_PRELOAD. Remove them with `setcap -r`, and give "
         "them to the launcher instead: AmbientCapabilities= of systemd, or `setpriv --ambient-caps`";
}

// Only a Go program is read in full, and only if its data leaves a doubt.
bool has_translated_sqlite(std::string_view file, const Image& image, std::uintptr_t vfs_array) {
  const auto has_go_header = [](const Segment& segment) {
    const std::string_view data(reinterpret_cast<const char*>(segment.bytes), segment.size);
    return (segment.flags & PF_W) != 0 && contains(data, "\xff Go buildinf:");
  };
  return (vfs_array == 0 || is_unix_vfs(&image, vfs_array) == 0) &&
         std::any_of(image.segments, image.segments + image.count, has_go_header) &&
         !contains(file, "mattn/go-sqlite3._Cfunc_") &&  // without cgo, that module is a stub
         (contains(file, "modernc.org/sqlite") || contains(file, "ncruces/go-sqlite3"));
}

std::string why_content_is_unreached(std::string_view file) {
  Image image{};
  if (image_of_file(file.data(), file.size(), &image) == 0) return {};
  const std::uintptr_t vfs_array = find_vfs_array(&image, 0);
  if (has_translated_sqlite(file, image, vfs_array))
    return "has SQLite translated to Go or WebAssembly, such as modernc.org/sqlite. Build it with CGO_ENABLED=1 and "
           "mattn/go-sqlite3";
  const bool is_musl = image.interpreter != nullptr && std::strstr(image.interpreter, "ld-musl") != nullptr;
  if (is_musl && (vfs_array != 0 || contains(file, "libsqlite3.so")))
    return "is built for musl, as on Alpine. Use a build for glibc, such as an image based on Debian";
  if (vfs_array != 0 && image.interpreter == nullptr)
    return "has a SQLite of its own and is linked fully statically, so it loads no library. Use a build that is linked "
           "dynamically with glibc, such as that of your distribution or of conda-forge";
  return {};
}

}  // namespace

std::string why_unreached(const std::string& path, uid_t user) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return {};  // its start will say why
  struct stat info {};
  const auto size = static_cast<std::size_t>(::fstat(fd, &info) == 0 ? info.st_size : 0);
  std::string why = why_privileged(fd, info, user);
  void* const file = ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  ::close(fd);
  if (file == MAP_FAILED) return {};
  const std::string_view bytes(static_cast<const char*>(file), size);
  if (!bytes.starts_with(ELFMAG)) why.clear();  // a script gains no privileges
  if (why.empty()) why = why_content_is_unreached(bytes);
  ::munmap(file, size);
  return why;
}

std::string find_in_path(const std::string& command) {
  if (command.find('/') != std::string::npos) return command;
  const char* const folders = std::getenv("PATH");
  std::istringstream list(folders != nullptr ? folders : "/bin:/usr/bin");
  for (std::string folder; std::getline(list, folder, ':');)
    if (std::string path = (std::filesystem::path(folder) / command).string(); ::access(path.c_str(), X_OK) == 0)
      return path;
  return {};
}

std::string executable_of(const std::string& command) {
  const std::string path = find_in_path(command);
  if (std::error_code missing; !std::filesystem::is_regular_file(path, missing)) return {};
  const std::string interpreter = interpreter_of(path);
  return interpreter.empty() ? path : find_in_path(interpreter);
}

bool gains_privileges(const std::string& path, uid_t user) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat info {};
  return ::fstat(file.get(), &info) == 0 && !why_privileged(file.get(), info, user).empty();
}

}  // namespace cli
