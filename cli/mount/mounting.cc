// See mounting.h.
#include "cli/mount/mounting.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "cli/mount/files/file_system.h"
#include "cli/mount/mount_namespace.h"
#include "cli/run/child.h"
#include "cli/run/program_file.h"

namespace cli {
namespace {

constexpr char kEndOfPaths[] = "--";
constexpr std::size_t kFixedWords = 6;
constexpr std::size_t kWordsOfPath = 4;

struct Trial {
  std::string obstacle;
  bool needs_user_namespace = false;
};

// The child writes one byte for the user namespace, and then the obstacle.
Trial try_mount() {
  std::array<int, 2> ends{-1, -1};
  const pid_t child = ::pipe2(ends.data(), O_CLOEXEC) == 0 ? ::fork() : -1;
  if (child == 0) {
    std::string obstacle = mount::why_no_libfuse();
    mount::MountNamespace mounts;
    if (const base::Status entered = mounts.enter("/proc", [] {}); !entered)
      obstacle += (obstacle.empty() ? "" : ". Also, ") + entered.error().message;
    const std::string answer = (mounts.has_user_namespace() ? "1" : "0") + obstacle;
    ::_exit(::write(ends[1], answer.data(), answer.size()) > 0 ? 0 : 1);
  }
  const int why = errno;
  const Descriptor in(ends[0]);
  ::close(ends[1]);
  if (child < 0) return {std::string("no process can be started: ") + std::strerror(why)};
  std::array<char, 4096> answer{};
  const ssize_t size = ::read(in.get(), answer.data(), answer.size() - 1);
  ::waitpid(child, nullptr, 0);
  if (size <= 0)
    return {
        "a trial mount was killed; allow the system calls unshare and mount, with systemd by SystemCallFilter=@mount"};
  return {&answer[1], answer[0] == '1'};
}

std::string unserved_option(const Parsed& parsed) {
  if (parsed.has("allow-reset"))
    return "its files cannot be deleted, so leave out --allow-reset; hql_drop_database() resets a database";
  if (parsed.get("pipeline") == "full") return "it cannot serve --pipeline full; leave that option out";
  return {};
}

}  // namespace

base::Result<Way> choose_way(const Parsed& parsed, const std::vector<MappedPath>& paths) {
  for (const MappedPath& mapped : paths)
    if (mount::is_on_mount(mapped.path))
      return base::make_error(
          base::Code::kRefused,
          mapped.given + " is on the mount of a launcher already; start the program without `hiqlite run`");
  const std::string program = executable_of(parsed.words[0]);
  const std::string unreached = why_unreached(program, ::getuid());
  if (unreached.empty() && !parsed.has("mount")) return Way::kPreloading;
  std::string why = unserved_option(parsed);
  const Trial trial = why.empty() ? try_mount() : Trial{why};
  why = trial.obstacle;
  if (why.empty() && trial.needs_user_namespace && gains_privileges(program, ::getuid()))
    why = "the program would lose its privileges in a user namespace; run the launcher as root, or with CAP_SYS_ADMIN";
  if (why.empty()) {
    if (!trial.needs_user_namespace) return Way::kMount;
    if (::geteuid() == 0)
      say("the mount needs a user namespace, in which root has no rights beyond files and users, as for a port below "
          "1024; add CAP_SYS_ADMIN to keep them");
    else if (mount::has_ambient_capabilities())
      say("the mount needs a user namespace, in which the program has no capabilities; add CAP_SYS_ADMIN to keep them");
    return Way::kMountInUserNamespace;
  }
  return base::make_error(base::Code::kRefused, parsed.has("mount") ? "--mount: " + why
                                                                    : program + " needs the mount, but " + why +
                                                                          ". The program " + unreached);
}

// A read through the mount cannot fail as one on an undecided transaction must.
MountSettings MountSettings::of(const Parsed& parsed, const node::Config& config, const std::string& data_dir,
                                const std::vector<MappedPath>& paths) {
  if (!parsed.has("pipeline") && config.pipeline == "full") say("the mount uses pipeline=safe instead of full");
  const std::string pipeline = parsed.get("pipeline", config.pipeline == "off" ? "off" : "safe");
  return {data_dir, parsed.get("consistency", "current"), pipeline, parsed.get("lost-write", "exit"), false, false,
          paths};
}

vfs::ReadLevel MountSettings::read_level() const {
  const auto level = vfs::parse_read_level(consistency);
  return level ? *level : vfs::kCurrent;
}

std::vector<std::string> MountSettings::command() const {
  std::vector<std::string> words = {"/proc/self/exe", "mount-program", data_dir, consistency, pipeline, lost_write};
  words.insert(words.end(), {has_lock ? "locked" : "unlocked", is_init ? "init" : "program"});
  for (const MappedPath& mapped : paths)
    words.insert(words.end(), {mapped.path, mapped.given, mapped.name, mapped.pattern});
  words.emplace_back(kEndOfPaths);
  words.insert(words.end(), program.begin(), program.end());
  return words;
}

std::optional<MountSettings> MountSettings::from_words(const std::vector<std::string>& words) {
  if (words.size() < kFixedWords) return std::nullopt;
  MountSettings settings{words[0], words[1], words[2], words[3], words[4] == "locked", words[5] == "init", {}};
  auto at = words.begin() + kFixedWords;
  for (; words.end() - at > std::ptrdiff_t{kWordsOfPath} && *at != kEndOfPaths; at += kWordsOfPath)
    settings.paths.push_back({.given = at[1], .path = at[0], .name = at[2], .pattern = at[3]});
  if (settings.paths.empty() || words.end() - at < 2 || *at != kEndOfPaths) return std::nullopt;
  settings.program.assign(at + 1, words.end());
  return settings;
}

}  // namespace cli
