// See systemd_unit.h. The quoting is that of systemd.syntax(7), and of EnvironmentFile in systemd.exec(5).
#include "cli/serve/systemd_unit.h"

#include <pwd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/file_names.h"
#include "base/os/file_owner.h"
#include "base/os/posix_env.h"
#include "base/os/spawn.h"
#include "base/text/quoting.h"
#include "cli/command_words.h"
#include "cli/join/join_by_token.h"
#include "cli/run/child.h"
#include "cli/run/program_file.h"
#include "server/join/token.h"
#include "server/mark.h"
#include "server/start/launcher_variables.h"

namespace cli {
namespace {

using base::Code;

constexpr char kUnitFolder[] = "/etc/systemd/system";
constexpr char kUnitHeading[] =
    "# Written by hiqlite --install-service, which overwrites it. Add your own lines by systemctl edit.";

// Each of `escaped` gets a backslash, and each of `doubled` stands twice.
std::string escape(const std::string& text, std::string_view escaped, std::string_view doubled) {
  std::string out;
  for (const char letter : text) {
    if (escaped.find(letter) != std::string_view::npos) out += '\\';
    if (doubled.find(letter) != std::string_view::npos) out += letter;
    out += letter == '\n' && escaped.find(letter) != std::string_view::npos ? 'n' : letter;
  }
  return out;
}

// The path in PATH outlives an upgrade also where each version has a folder of its own.
std::string lasting_program() {
  std::error_code error;
  const std::string in_path = find_in_path("hiqlite");
  return in_path.starts_with('/') && std::filesystem::equivalent(in_path, own_program(), error) ? in_path
                                                                                                : own_program();
}

// Under sudo it is the caller, unless the node is root's or the caller could not create it.
base::Result<std::string> service_user(const Parsed& parsed, const std::string& data_dir) {
  const char* const caller = std::getenv("SUDO_USER");
  const std::string name = parsed.get("service-user", caller != nullptr ? caller : "root");
  const passwd* const user = ::getpwnam(name.c_str());
  if (user == nullptr) return base::make_error(Code::kArgument, "--service-user: there is no user \"" + name + "\"");
  std::filesystem::path there = std::filesystem::absolute(data_dir);
  const auto owner = base::owner_of(there);
  for (std::error_code error; !std::filesystem::exists(there, error) && there.has_relative_path();)
    there = there.parent_path();
  const bool fits =
      user->pw_uid == 0 || (owner ? owner->user == user->pw_uid : base::may_write({user->pw_uid, user->pw_gid}, there));
  if (fits) return name;
  if (!parsed.has("service-user")) return std::string("root");
  return base::make_error(Code::kPermission, "--service-user: " + name + " cannot use " + there.string() +
                                                 "; give it that folder with chown -R");
}

base::Status check_unit_name(const std::string& name) {
  if (name.empty() || name.size() > 64 || name.starts_with('-') ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") != std::string::npos)
    return base::make_error(Code::kArgument,
                            "--install-service \"" + name + "\": expected a name of letters, digits, - and _");
  for (const char* const folder :
       {kUnitFolder, "/run/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}) {
    const std::string path = std::string(folder).append("/").append(name).append(".service");
    std::string heading;
    if (std::ifstream file(path); file && (!std::getline(file, heading) || heading != kUnitHeading))
      return base::make_error(Code::kExists, path + " is another service; choose another name, or remove that one");
  }
  return {};
}

// Secrets go here and not into the unit, which every user can read.
std::string environment_text(const Parsed& parsed) {
  node::Variables variables = server::own_variables();
  if (parsed.has("token")) variables[server::kTokenVariable] = parsed.get("token");
  const auto [first_kept, end_kept] = parsed.every.equal_range("keep-env");
  std::string text;
  for (const auto& [name, value] : variables) {
    const auto names_it = [&name = name](const auto& option) { return option.second == name; };
    if (name == "PATH" || name.starts_with("HQL_") || std::any_of(first_kept, end_kept, names_it))
      text.append(name).append("=\"").append(escape(value, "\\\"`$", "")).append("\"\n");
  }
  return text;
}

std::string unit_text(const Parsed& parsed, const std::string& name, const std::string& user,
                      const std::string& folder) {
  std::string command = "\"" + escape(lasting_program(), "\\\"\n", "%") + "\" " + parsed.command->name;
  for (const std::string& word :
       arguments_without(*parsed.command, words_in_proc("self"), {"--install-service", "--service-user", "--token"}))
    command.append(" \"").append(escape(word, "\\\"\n", "%$")).append("\"");
  const std::string options =
      "--install-service " + name + (parsed.has("service-user") ? " --service-user " + user : "");
  return std::string(kUnitHeading) + "\n[Unit]\nDescription=" + name + ", replicated by hiqlite\n" +
         "After=network-online.target\nWants=network-online.target\nStartLimitIntervalSec=0\n\n" +
         "[Service]\nExecStart=" + command + "\nWorkingDirectory=" + escape(folder, "", "%") + "\nUser=" + user +
         "\nEnvironment=\"" + kServiceVariable + "=" + options + "\"\nEnvironmentFile=" + kUnitFolder + "/" + name +
         ".env\n" + "Restart=always\nRestartSec=2\nRestartPreventExitStatus=" + std::to_string(kRemovedExit) + "\n" +
         "KillMode=mixed\nOOMPolicy=continue\n\n[Install]\nWantedBy=multi-user.target\n";
}

base::Status systemctl(std::vector<std::string> words) {
  const std::string what = "systemctl " + words.front();
  words.insert(words.begin(), find_in_path("systemctl"));
  HQL_ASSIGN(child, base::spawn({.words = std::move(words), .out = STDERR_FILENO}));
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return status == 0 ? base::ok()
                     : base::make_error(Code::kIo, what + " has failed; repair that, and run this command again");
}

base::Status install(const Parsed& parsed) {
  if (!parsed.has("install-service"))
    return base::make_error(Code::kArgument, "--service-user is for --install-service");
  const std::string name(base::without_suffix(parsed.get("install-service"), {".service"}));
  HQL_TRY(check_unit_name(name));
  if (parsed.get("config").starts_with('{'))
    return base::make_error(Code::kArgument,
                            "--install-service: every user could read the JSON of -c; put it into a file");
  HQL_TRY(check_token_text(parsed));
  HQL_ASSIGN(config, load_config(parsed));
  std::error_code error;
  const std::string folder = std::filesystem::current_path(error).string();
  if (error || folder.find_first_of("\n\\") != std::string::npos || folder.ends_with(' '))
    return base::make_error(Code::kConfig, "a unit cannot name the current directory; run this in another one");
  if (::access("/run/systemd/system", F_OK) != 0)
    return base::make_error(Code::kConfig,
                            "--install-service: systemd does not run here; let your supervisor start this command");
  if (::geteuid() != 0) return base::make_error(Code::kPermission, "--install-service needs root; run it with sudo");
  HQL_ASSIGN(user, service_user(parsed, config.data_dir));
  const std::string unit = name + ".service";
  const std::string path = std::string(kUnitFolder) + "/" + unit;
  if (::access(path.c_str(), F_OK) != 0 && parsed.command->takes_program &&
      server::is_marked(config.data_dir, server::kUsers))
    tell_user("warning: a program uses this node already; if the service takes its place, stop it now");
  base::Env& env = base::posix_env();
  HQL_TRY(base::write_file_atomic(env, kUnitFolder, name + ".env", base::view_of(environment_text(parsed))));
  HQL_TRY(base::write_file_atomic(env, kUnitFolder, unit, base::view_of(unit_text(parsed, name, user, folder))));
  using std::filesystem::perms;
  std::filesystem::permissions(path, perms::group_read | perms::others_read, std::filesystem::perm_options::add, error);
  HQL_TRY(systemctl({"daemon-reload"}));
  HQL_TRY(systemctl({"enable", "--quiet", unit}));
  HQL_TRY(systemctl({"restart", unit}));
  tell_user(path + " is enabled and started, as the user " + user + "; `journalctl -fu " + name +
            "` shows its messages. Of your variables it has PATH, HQL_* and those of --keep-env");
  return {};
}

}  // namespace

int install_service(const Parsed& parsed) {
  const base::Status done = install(parsed);
  if (!done && done.error().code == Code::kArgument) return usage_error(*parsed.command, done.error().message);
  return done ? kOk : report(done.error());
}

}  // namespace cli
