// See path_record.h.
#include "vfs/mapped/path_record.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "base/file_names.h"
#include "base/os/posix_env.h"
#include "base/text/percent.h"
#include "vfs/mapped/original.h"
#include "vfs/mapped/placeholder.h"
#include "vfs/mapped/record_lines.h"

namespace vfs {
namespace {

// Changes with the content of a SQLite file.
std::string stamp_of(const std::string& path) {
  struct stat file {};
  struct stat wal {};
  ::stat(path.c_str(), &file);
  ::stat((path + "-wal").c_str(), &wal);
  return std::to_string(file.st_size) + "," + std::to_string(file.st_mtim.tv_sec) + "," +
         std::to_string(file.st_mtim.tv_nsec) + "," + std::to_string(wal.st_size);
}

std::string path_line(const std::string& database, const std::string& path) {
  return "path " + database + " " + base::encode_percent(path, "/") + "\n";
}

std::string original_line(const std::string& database, const std::string& path, const std::string& state) {
  return "original " + database + " " + base::encode_percent(path, "/") + " " + state + "\n";
}

bool contains(const std::vector<std::string>& all, const std::string& wanted) {
  return std::find(all.begin(), all.end(), wanted) != all.end();
}

}  // namespace

void PathRecord::create() const {
  if (!is_original(mark_file())) {
    ::unlink(mark_file().c_str());
    if (const int fd = ::open(mark_file().c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600); fd >= 0) {
      make_original(fd);
      ::close(fd);
    }
  }
  if (::access(file().c_str(), F_OK) == 0) return;
  std::string text;
  if (const auto names = base::posix_env().list(data_dir_ + "/db"))
    for (const std::string& name : *names)
      if (base::without_journal_suffix(name) == name && !name.ends_with(".sums"))
        text += "older " + base::encode_percent(name) + "\n";
  static_cast<void>(base::write_file_atomic(base::posix_env(), data_dir_, "paths", base::view_of(text)));
}

void PathRecord::append(const std::string& line) const {
  const int fd = ::open(file().c_str(), O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return;
  if (::write(fd, line.data(), line.size()) > 0) ::fdatasync(fd);
  ::close(fd);
}

std::vector<std::string> PathRecord::values(const std::string& kind, const std::string& database) const {
  std::vector<std::string> found;
  for (const std::string& rest : find_record_lines(file(), kind, database))
    if (std::string value; base::decode_percent(rest, false, value)) found.push_back(std::move(value));
  return found;
}

void PathRecord::add_import(const std::string& database, const std::string& path) const {
  append("import " + database + " " + stamp_of(path) + "\n");
}

bool PathRecord::may_be_imported(const std::string& database, const std::string& path) const {
  return ::access(file().c_str(), F_OK) != 0 || contains(values("import", database), stamp_of(path)) ||
         !values("older", base::encode_percent(database)).empty();
}

void PathRecord::add_path(const std::string& database, const std::string& path) const {
  if (!has_path(database, path)) append(path_line(database, path));
}

void PathRecord::add_new_path(const std::string& database, const std::string& path) const {
  if (const std::string line = path_line(database, path); !has_recent_record_line(file(), line)) append(line);
}

bool PathRecord::has_path(const std::string& database, const std::string& path) const {
  return contains(values("path", database), path);
}

std::string PathRecord::present_state(bool is_marked) const {
  return (is_marked ? "1," : "0,") + stamp_of(mark_file());
}

std::string PathRecord::recorded_state(const std::string& kind, const std::string& database,
                                       const std::string& path) const {
  std::string state;
  for (const std::string& value : values(kind, database))
    if (value.rfind(' ') == path.size() && value.starts_with(path)) state = value.substr(path.size() + 1);
  return state;
}

void PathRecord::set_originals(const std::vector<Placeholder>& placeholders, bool are_marked) const {
  if (!is_original(mark_file())) return;
  const std::string state = present_state(are_marked);
  std::string lines;
  for (const auto& [database, path] : placeholders)
    if (recorded_state("original", database, path) != state) lines += original_line(database, path, state);
  if (!lines.empty()) append(lines);
}

void PathRecord::set_new_original(const Placeholder& placeholder, bool is_marked) const {
  if (is_original(mark_file())) append(original_line(placeholder.database, placeholder.path, present_state(is_marked)));
}

std::optional<bool> PathRecord::had_original(const std::string& database, const std::string& path) const {
  if (!is_original(mark_file())) return false;
  const std::string state = recorded_state("original", database, path);
  if (!state.ends_with("," + stamp_of(mark_file()))) return std::nullopt;
  return state.starts_with('1');
}

void PathRecord::set_left(const std::vector<Left>& all) const {
  std::string lines;
  for (const Left& left : all)
    if (!was_left_in(left))
      lines += "left " + left.placeholder.database + " " + base::encode_percent(left.placeholder.path, "/") + " " +
               left.state + "," + stamp_of(mark_file()) + "\n";
  if (!lines.empty()) append(lines);
}

bool PathRecord::was_left_in(const Left& left) const {
  return recorded_state("left", left.placeholder.database, left.placeholder.path) ==
         left.state + "," + stamp_of(mark_file());
}

std::optional<std::string> PathRecord::other_path(const std::string& database, const std::string& path) const {
  for (const std::string& other : values("path", database)) {
    const AtPath found = look_at(other);
    std::error_code missing;
    if ((found == AtPath::kPlaceholder || found == AtPath::kReserved) &&
        !std::filesystem::equivalent(other, path, missing))
      return other;
  }
  return std::nullopt;
}

}  // namespace vfs
