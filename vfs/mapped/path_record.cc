// See path_record.h.
#include "vfs/mapped/path_record.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>

#include "base/file_names.h"
#include "base/os/posix_env.h"
#include "base/text/percent.h"
#include "vfs/mapped/original.h"
#include "vfs/mapped/placeholder.h"

namespace vfs {
namespace {

constexpr std::size_t kRecordBytesMax = std::size_t{64} << 20;

// Changes with the content of a SQLite file.
std::string stamp_of(const std::string& path) {
  struct stat file {};
  struct stat wal {};
  ::stat(path.c_str(), &file);
  ::stat((path + "-wal").c_str(), &wal);
  return std::to_string(file.st_size) + "," + std::to_string(file.st_mtim.tv_sec) + "," +
         std::to_string(file.st_mtim.tv_nsec) + "," + std::to_string(wal.st_size);
}

std::string original_line(const std::string& database, const std::string& path) {
  return "original " + database + " " + base::encode_percent(path, "/");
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

std::vector<std::string> PathRecord::values(const std::string& start) const {
  std::vector<std::string> found;
  const auto bytes = base::read_file(base::posix_env(), file(), kRecordBytesMax);
  const std::string text = "\n" + std::string(bytes ? base::text_of(*bytes) : "");
  const std::string wanted = "\n" + start + " ";
  for (std::size_t at = text.find(wanted); at != std::string::npos; at = text.find(wanted, at)) {
    at += wanted.size();
    if (std::string value; base::decode_percent(text.substr(at, text.find('\n', at) - at), false, value))
      found.push_back(std::move(value));
  }
  return found;
}

void PathRecord::add_import(const std::string& database, const std::string& path) const {
  append("import " + database + " " + stamp_of(path) + "\n");
}

bool PathRecord::may_be_imported(const std::string& database, const std::string& path) const {
  return ::access(file().c_str(), F_OK) != 0 || contains(values("import " + database), stamp_of(path)) ||
         contains(values("older"), database);
}

void PathRecord::add_path(const std::string& database, const std::string& path) const {
  if (!has_path(database, path)) append("path " + database + " " + base::encode_percent(path, "/") + "\n");
}

bool PathRecord::has_path(const std::string& database, const std::string& path) const {
  return contains(values("path " + database), path);
}

void PathRecord::set_originals(const std::vector<Placeholder>& placeholders, bool are_marked) const {
  if (!is_original(mark_file())) return;
  std::map<std::string, std::string> states;  // by "<database> <path>"; the last line counts
  for (const std::string& line : values("original"))
    states[line.substr(0, line.rfind(' '))] = line.substr(line.rfind(' ') + 1);
  const std::string state = (are_marked ? "1," : "0,") + stamp_of(mark_file());
  std::string lines;
  for (const auto& [database, path] : placeholders)
    if (states[std::string(database).append(" ").append(path)] != state)
      lines.append(original_line(database, path)).append(" ").append(state).append("\n");
  if (!lines.empty()) append(lines);
}

std::optional<bool> PathRecord::had_original(const std::string& database, const std::string& path) const {
  if (!is_original(mark_file())) return false;
  const std::vector<std::string> lines = values(original_line(database, path));
  if (lines.empty() || !lines.back().ends_with("," + stamp_of(mark_file()))) return std::nullopt;
  return lines.back().starts_with('1');
}

std::optional<std::string> PathRecord::other_path(const std::string& database, const std::string& path) const {
  for (const std::string& other : values("path " + database)) {
    const AtPath found = look_at(other);
    std::error_code missing;
    if ((found == AtPath::kPlaceholder || found == AtPath::kReserved) &&
        !std::filesystem::equivalent(other, path, missing))
      return other;
  }
  return std::nullopt;
}

}  // namespace vfs
