// hiqlite: reads the command line, and prints --help from the table in commands.cc.
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/os/output.h"
#include "base/version.h"
#include "cli/command.h"
#include "cli/run/mapped_path.h"
#include "exec/extensions.h"
#include "node/config/config_value.h"
#include "server/mark.h"
#include "server/start/find_config.h"

namespace cli {
namespace {

// A service must not depend on the reader of its messages. Every other command waits for it, and loses nothing.
bool g_is_service = false;

void print_message(const std::string& text) {
  if (g_is_service) return base::write_output(STDERR_FILENO, text + "\n");
  std::fprintf(stderr, "%s\n", text.c_str());
}

void print_command_help(const Command& command) {
  std::printf("usage: hiqlite %s %s\n\n%s\n\n", command.name, command.arguments, command.summary);
  if (command.details != nullptr) std::printf("%s\n\n", command.details);
  if (!command.options.empty()) std::printf("options:\n");
  for (const Option& option : command.options) {
    std::string left = std::string(option.shorthand != nullptr ? option.shorthand : "") +
                       (option.shorthand != nullptr ? ", " : "    ") + option.name +
                       (option.value != nullptr ? " " + std::string(option.value) : "");
    std::printf("  %-28s %s\n", left.c_str(), option.help);
  }
  std::printf("%sexample:\n  %s\n", command.options.empty() ? "" : "\n", command.example);
}

void print_help() {
  std::printf("hiqlite %s: SQLite, replicated\n\nusage: hiqlite <command> [options]; hiqlite <command> --help\n\n",
              HQL_VERSION);
  for (const Command& command : commands()) std::printf("  %-16s %s\n", command.name, command.summary);
  std::printf(
      "\nexit codes: 0 ok, 1 failed, 2 usage, 3 configuration, 4 corrupt or verify failed, 5 address in use, 6 data "
      "dir owned,\n"
      "            7 no quorum or timeout, 8 permission, 9 the launcher's node was removed\n");
}

// `; did you mean "status"?`, with the names that begin with `word`, or else the nearest ones. "": none is near.
std::string suggestion(const std::string& word, const std::vector<std::string>& names) {
  const auto bare = [](const std::string& text) {
    return text.substr(std::min(text.find_first_not_of('-'), text.size()));
  };
  const std::string typed = bare(word);
  std::size_t best = std::min<std::size_t>(typed.size() / 2, 2);
  std::string nearest;
  for (const std::string& name : names) {
    const std::string known = bare(name);
    const bool swapped = std::is_permutation(typed.begin(), typed.end(), known.begin(), known.end());
    const std::size_t distance = known.starts_with(typed) ? 0
                                 : swapped                ? 1
                                                          : node::config_value::edit_distance(typed, known);
    if (typed.empty() || distance > best) continue;
    if (std::exchange(best, distance) > distance) nearest.clear();
    nearest += (nearest.empty() ? "\"" : " or \"") + name + "\"";
  }
  return nearest.empty() ? "" : "; did you mean " + nearest + "?";
}

int unknown_command(const std::string& name) {
  std::vector<std::string> names = {"help"};
  for (const Command& command : commands()) names.emplace_back(command.name);
  const std::string hint = name.starts_with('-') && name.size() == 2 ? "" : suggestion(name, names);
  std::fprintf(stderr, "hiqlite: unknown command \"%s\"%s `hiqlite --help` lists them\n", name.c_str(),
               hint.empty() ? ";" : hint.c_str());
  return kUsage;
}

int unknown_option(const Command& command, const std::string& word) {
  std::vector<std::string> names = {"--help"};
  for (const Option& option : command.options)
    if (option.is_real()) names.emplace_back(option.name);
  return usage_error(command,
                     "unknown option \"" + word + "\"" + suggestion(word == "--database" ? "--db" : word, names));
}

int dispatch(int count, char** words) {
  const std::string name = count > 1 ? words[1] : "--help";
  if (name == "--help" || name == "-h" || name == "help") {
    print_help();
    return count > 1 ? kOk : kUsage;
  }
  if (name == "--version") return run_version({});
  if (name == "run-requests" && count == 3) return run_requests(words[2]);
  if (name == "watchdog" && count > 4) return run_watchdog({words + 2, words + count});
  if (name == "mount-program") return run_mount_program({words + 2, words + count});
  if (name == "complete-word" && count > 2) return complete_word({words + 2, words + count});
  const Command* command = find_command(name);
  if (command == nullptr) return unknown_command(name);
  Parsed parsed;
  parsed.command = command;
  for (int i = 2; i < count; ++i) {
    std::string word = words[i];
    if (word == "--help" || word == "-h") {
      print_command_help(*command);
      return kOk;
    }
    if (word == "--" || (command->takes_program && !word.starts_with('-'))) {
      parsed.words.insert(parsed.words.end(), words + i + (word == "--" ? 1 : 0), words + count);
      break;
    }
    // A negative number such as -1 is not an option.
    if (word.size() < 2 || word[0] != '-' || std::strchr("0123456789.", word[1]) != nullptr) {
      parsed.words.push_back(word);
      continue;
    }
    std::optional<std::string> value;
    if (const auto equals = word.find('='); word.starts_with("--") && equals != std::string::npos) {
      value = word.substr(equals + 1);
      word = word.substr(0, equals);
    }
    const Option* option = find_option(*command, word);
    if (option == nullptr) return unknown_option(*command, word);
    if (option->value == nullptr) {
      if (value) return usage_error(*command, word + " takes no value");
      value = "1";
    } else if (!value) {
      if (i + 1 >= count || (command->takes_program && std::string(words[i + 1]) == "--"))
        return usage_error(*command, word + " needs a value (" + option->value + ")");
      value = words[++i];
    }
    parsed.options[option->name + 2] = *value;
    parsed.every.emplace(option->name + 2, *value);
  }
  if (static_cast<int>(parsed.words.size()) > command->positional.max)
    return usage_error(*command,
                       "unexpected \"" + parsed.words[static_cast<std::size_t>(command->positional.max)] + "\"");
  for (const char* const service : {"serve", "join", "proxy", "run"})
    if (command == find_command(service) && !parsed.has("check")) g_is_service = true;
  return command->run(parsed);
}

}  // namespace

const Command* find_command(const std::string& name) {
  for (const Command& command : commands())
    if (name == command.name) return &command;
  return nullptr;
}

const Option* find_option(const Command& command, const std::string& word) {
  for (const Option& option : command.options)
    if (option.is_real() && (word == option.name || (option.shorthand != nullptr && word == option.shorthand)))
      return &option;
  return nullptr;
}

int exit_code(base::Code code) {
  switch (code) {
    case base::Code::kConfig:
      return kBadConfig;
    case base::Code::kCorrupt:
    case base::Code::kDiverged:
    case base::Code::kForeignWrite:
      return kCorruptExit;
    case base::Code::kAddress:
      return kAddressInUse;
    case base::Code::kOwned:
      return kOwnedExit;
    case base::Code::kNoQuorum:
    case base::Code::kWaitingForNodes:
    case base::Code::kTimeout:
      return kNoQuorumExit;
    case base::Code::kPermission:
      return kPermissionExit;
    default:
      return kFailed;
  }
}

std::string Parsed::get(const std::string& name, const std::string& fallback) const {
  const auto found = options.find(name);
  return found == options.end() ? fallback : found->second;
}

long Parsed::number(const std::string& name, long fallback, long low, long high) const {
  if (!has(name)) return fallback;
  const std::string text = get(name);
  char* end = nullptr;
  const long value = std::strtol(text.c_str(), &end, 10);
  if (text.empty() || *end != '\0' || value < low || value > high)
    std::exit(usage_error(*command, "--" + name + " \"" + text + "\": expected a whole number from " +
                                        std::to_string(low) + " to " + std::to_string(high)));
  return value;
}

namespace {

// Of load_config().
std::string& node_options() {
  static std::string options;
  return options;
}

// Code below the command line does not know how the user has named the node.
std::string with_node_options(std::string text) {
  for (const std::string_view advice : {"start it with `hiqlite serve", "; hiqlite backup --list"})
    if (const std::size_t at = text.rfind(advice); at != std::string::npos)
      text.insert(at + advice.size(), node_options());
  return text;
}

}  // namespace

int report(const base::Error& error) {
  // SQLite's own errors are printed with their code at the end, as sqlite3 does.
  const std::string code = error.sqlite_code != 0 ? " (" + std::to_string(error.sqlite_code) + ")" : "";
  const std::string text = base::to_string(error);
  print_message((error.code == base::Code::kSql ? text : with_node_options(text)) + code);
  return exit_code(error.code);
}

void tell_user(const std::string& text) { print_message("hiqlite: " + text); }

int usage_error(const Command& command, const std::string& text) {
  std::fprintf(stderr, "hiqlite %s: %s\nusage: hiqlite %s %s\n", command.name, text.c_str(), command.name,
               command.arguments);
  return kUsage;
}

void warn_of_embedded_node(const Parsed& parsed, const node::Config& config) {
  if (parsed.has("config") || std::getenv("HQL_CONFIG") != nullptr || std::getenv("HQL_DATA_DIR") != nullptr ||
      ::access("hiqlite.toml", F_OK) == 0)
    return;
  if (config.listens() || server::is_vacant(config.data_dir)) return;  // a node that starts says it itself
  print_message("warning: there is no -c, $HQL_CONFIG or ./hiqlite.toml, so this uses the embedded node in " +
                config.data_dir);
}

base::Result<node::Config> load_config(const Parsed& parsed) {
  if (parsed.has("data-dir")) ::setenv("HQL_DATA_DIR", parsed.get("data-dir").c_str(), 1);
  node_options() = config_option(parsed);
  const std::string name = parsed.command->name;
  const bool runs = name == "serve" || name == "join" || name == "check-config";
  const bool needs_secrets =
      runs || name == "secret" || (name == "token" && !parsed.has("list") && !parsed.has("revoke"));
  std::vector<std::string> warnings;
  auto config = server::find_config(parsed.has("config") ? std::optional(parsed.get("config")) : std::nullopt,
                                    needs_secrets ? server::Secrets::kNeeded : server::Secrets::kSpared, &warnings);
  // hql_start() logs them for `serve` and `join`. When it is not reached, a misspelled variable may be the reason.
  // `restore` and `secret` use the secrets themselves.
  if (name == "check-config" || name == "restore" || name == "secret" || (runs && !config))
    for (const std::string& warning : warnings) print_message("warning: " + warning);
  if (config) exec::use_extensions(config->node_id, config->extensions);
  return config;
}

}  // namespace cli

int main(int count, char** words) { return cli::dispatch(count, words); }
