// See lasting_command.h.
#include "cli/join/lasting_command.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <set>

#include "base/text/quoting.h"
#include "cli/command_words.h"
#include "cli/serve/systemd_unit.h"
#include "server/join/token.h"
#include "server/mark.h"

namespace cli {
namespace {

namespace fs = std::filesystem;

bool has_open(const fs::path& process, const fs::path& file) {
  std::error_code error;
  for (fs::directory_iterator at(process / "fd", error), end; !error && at != end; at.increment(error))
    if (std::error_code gone; fs::read_symlink(at->path(), gone) == file) return true;
  return false;
}

std::string command_of(const std::string& process, const Command& command, const node::Config& config,
                       const std::string& token) {
  std::string service;
  for (const std::string& variable : words_in_proc(process, "environ"))
    if (variable.starts_with(std::string(kServiceVariable) + "="))
      service = " " + variable.substr(variable.find('=') + 1);
  std::vector<std::string_view> own = {"--token",   "--token-file", "--address", "--join",
                                       "--restore", "--restart",    "--ready-fd"};
  if (!config.is_saved("nodes")) own.emplace_back("--config");
  const std::string name = server::kTokenVariable;
  const bool needs_sudo = !service.empty() && (::geteuid() != 0 || std::getenv("SUDO_USER") != nullptr);
  std::string line = name + "=" + base::shell_word(token) + (needs_sudo ? " sudo --preserve-env=" + name : "") +
                     " hiqlite " + command.name + service + (command.takes_program ? " --restart" : "");
  for (const std::string& word : arguments_without(command, words_in_proc(process), own))
    line += " " + base::shell_word(word);
  return line;
}

}  // namespace

std::vector<std::string> lasting_commands(const node::Config& config, const std::string& token) {
  std::error_code error;
  const fs::path data_dir = fs::canonical(config.data_dir, error);
  std::set<std::string> lines;
  for (fs::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
    const std::string process = at->path().filename();
    const std::vector<std::string> words = process.front() <= '9' ? words_in_proc(process) : std::vector<std::string>();
    const bool is_launcher = words.size() > 1 && words[1] == "run";
    if (words.size() > 1 && (is_launcher || words[1] == "serve") &&
        has_open(at->path(), data_dir / (is_launcher ? server::kUsers : server::kServer)) &&
        std::find(words.begin(), words.end(), "--while-used") == words.end())
      lines.insert(command_of(process, *find_command(words[1]), config, token));
  }
  if (lines.empty()) return {std::string(server::kTokenVariable) + "=" + base::shell_word(token) + " hiqlite serve"};
  return {lines.rbegin(), lines.rend()};  // the server first
}

}  // namespace cli
