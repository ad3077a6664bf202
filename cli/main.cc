// hiqlite: the command line. The table of commands is also its documentation: --help prints it.
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "cli/command.h"
#include "exec/request.h"
#include "server/start/find_config.h"

namespace cli {
namespace {

const Option kConfig = {"--config", "-c", "FILE",
                        "configuration (TOML); default: $HQL_CONFIG, ./hiqlite.toml, else the embedded defaults"};
const Option kDataDir = {"--data-dir", nullptr, "DIR", "overrides data_dir of the configuration"};
const Option kTimeout = {"--timeout", nullptr, "MS", "how long to wait, in milliseconds"};

int run_version(const Parsed&) {
  std::printf("hiqlite %s\n", HQL_VERSION);
  return kOk;
}

void print_command_help(const Command& command) {
  std::printf("usage: hiqlite %s %s\n\n%s\n\n", command.name, command.arguments, command.summary);
  if (!command.options.empty()) std::printf("options:\n");
  for (const Option& option : command.options) {
    std::string left = std::string(option.shorthand != nullptr ? option.shorthand : "") +
                       (option.shorthand != nullptr ? ", " : "    ") + option.name +
                       (option.value != nullptr ? " " + std::string(option.value) : "");
    std::printf("  %-28s %s\n", left.c_str(), option.help);
  }
}

void print_help() {
  std::printf("hiqlite %s: SQLite, replicated\n\nusage: hiqlite <command> [options]; hiqlite <command> --help\n\n",
              HQL_VERSION);
  for (const Command& command : commands()) std::printf("  %-16s %s\n", command.name, command.summary);
  std::printf(
      "\nexit codes: 0 ok, 1 failed, 2 usage, 3 configuration, 4 corrupt or verify failed, 5 address in use, 6 data "
      "dir owned,\n"
      "            7 no quorum or timeout, 8 permission\n");
}

int unknown_command(const std::string& name) {
  std::fprintf(stderr, "hiqlite: unknown command \"%s\"; `hiqlite --help` lists them\n", name.c_str());
  return kUsage;
}

const Command* find_command(const std::string& name) {
  for (const Command& command : commands())
    if (name == command.name) return &command;
  return nullptr;
}

const Option* find_option(const Command& command, const std::string& word) {
  for (const Option& option : command.options)
    if (word == option.name || (option.shorthand != nullptr && word == option.shorthand)) return &option;
  return nullptr;
}

int run(int count, char** words) {
  const std::string name = count > 1 ? words[1] : "--help";
  if (name == "--help" || name == "-h" || name == "help") {
    print_help();
    return count > 1 ? kOk : kUsage;
  }
  if (name == "--version") return run_version({});
  if (name == "run-requests" && count == 3) return run_requests(words[2]);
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
    if (word == "--") {
      parsed.words.insert(parsed.words.end(), words + i + 1, words + count);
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
    if (option == nullptr) return usage_error(*command, "unknown option \"" + word + "\"");
    if (option->value == nullptr) {
      if (value) return usage_error(*command, word + " takes no value");
      value = "1";
    } else if (!value) {
      if (i + 1 >= count) return usage_error(*command, word + " needs a value (" + option->value + ")");
      value = words[++i];
    }
    parsed.options[option->name + 2] = *value;
  }
  if (static_cast<int>(parsed.words.size()) > command->positional_max)
    return usage_error(*command,
                       "unexpected \"" + parsed.words[static_cast<std::size_t>(command->positional_max)] + "\"");
  return command->run(parsed);
}

}  // namespace

const std::vector<Command>& commands() {  // NOLINT(readability-function-size): one table
  static const auto* const all = new std::vector<Command>{
      {"serve",
       "-c FILE [--data-dir D] [--ready-fd N] [--while-used]",
       "Runs a node as a daemon in the foreground until SIGTERM or SIGINT.",
       {kConfig,
        kDataDir,
        {"--ready-fd", nullptr, "N", "also write the ready line to this descriptor"},
        {"--while-used", nullptr, nullptr,
         "end when no process has used the node for a while; not a member of a cluster"}},
       0,
       run_serve},
      {"join",
       "ADDRESS -c FILE [--data-dir D] [--ready-fd N]",
       "Runs a new node, as serve does; it asks the cluster that has a member at ADDRESS (host:port) for a place.",
       {kConfig, kDataDir, {"--ready-fd", nullptr, "N", "also write the ready line to this descriptor"}},
       1,
       run_join},
      {"status",
       "-c FILE [--json] [--wait healthy|redundant] [--field NAME]",
       "Shows the state of the node that owns the data directory.",
       {kConfig,
        kDataDir,
        {"--json", nullptr, nullptr, "the JSON of hql_status()"},
        {"--wait", nullptr, "STATE",
         "healthy: there is a leader with a quorum; redundant: every node votes, is up and has caught up"},
        {"--field", nullptr, "NAME", "print one field of the JSON"},
        kTimeout},
       0,
       run_status},
      {"exec",
       "-c FILE [--db NAME] [--json | --csv] SQL [PARAMETER ...]",
       "Runs one SQL statement on the leader; prints its rows, or how many it changed.",
       {kConfig,
        kDataDir,
        {"--db", nullptr, "NAME", "database; default: filename_db"},
        {"--json", nullptr, nullptr, "print the rows as a JSON array of objects"},
        {"--csv", nullptr, nullptr, "print the rows as CSV"},
        {"--header", nullptr, nullptr, "print the names of the columns first"},
        {"--", nullptr, nullptr, "no options follow: for parameters that begin with -"},
        {"PARAMETER", nullptr, nullptr, "for ?1, ?2, ...: 1, 2.5, NULL, 'text' and x'00ff' as in SQL, else a text"},
        kTimeout},
       1 + static_cast<int>(exec::kParameterCountMax),
       run_exec},
      {"shell",
       "-c FILE [DB] [SQL]",
       "The stock sqlite3 shell on a database of this node: plain SQL and hql_* functions.",
       {kConfig, kDataDir},
       2,
       run_shell},
      {"dump",
       "[-c FILE | DATA_DIR]",
       "Prints the files of a data directory: id, meta, shared state, page hashes, and the log record by record.",
       {kConfig, kDataDir},
       1,
       run_dump},
      {"verify",
       "[-c FILE | DATA_DIR]",
       "Checks what a stopped node would read: id, meta, shared state, page hashes, and every checksum of the log.",
       {kConfig, kDataDir},
       1,
       run_verify},
      {"backup",
       "-c FILE [--list [--ranges] | --verify] [--from PLACE] [--json]",
       "Makes a backup of all databases and caches, checks it, and prints its id.",
       {kConfig,
        kDataDir,
        {"--list", nullptr, nullptr, "show the backups, and the ranges of time that can be restored; needs no node"},
        {"--ranges", nullptr, nullptr, "show only the ranges"},
        {"--verify", nullptr, nullptr,
         "restore the latest state for a test, check it, and compare it with the cluster"},
        {"--from", nullptr, "PLACE", "only local or s3; for --list also a folder"},
        {"--json", nullptr, nullptr, "as JSON"}},
       0,
       run_backup},
      {"restore",
       "-o FILE [-c FILE] [--db NAME] [--time T | --index I | --id ID]",
       "Writes a database as it was into a plain SQLite file. Needs no running node.",
       {{"--output", "-o", "FILE", "the file to write"},
        kConfig,
        kDataDir,
        {"--db", nullptr, "NAME", "database; default: filename_db"},
        {"--time", nullptr, "T", "as it was then, 2026-12-01T10:00:00Z; default: the latest that there is"},
        {"--index", nullptr, "I", "up to this entry of the log"},
        {"--id", nullptr, "ID", "exactly this backup; hiqlite backup --list"},
        {"--cluster", nullptr, "ID", "of this cluster; default: that of the data directory, else the latest"},
        {"--from", nullptr, "PLACE", "local, s3 or a folder; default: s3 when the configuration has s3_url"},
        {"--dry-run", nullptr, nullptr, "only say what would be taken"},
        {"--if-not-exists", nullptr, nullptr, "do nothing when the file is there"},
        {"--integrity-check", nullptr, nullptr, "let SQLite check the file"}},
       0,
       run_restore},
      {"migrate",
       "-c FILE [--db NAME] FOLDER",
       "Applies the files 1_name.sql, 2_name.sql, ... of a folder that the database does not have yet.",
       {kConfig, kDataDir, {"--db", nullptr, "NAME", "database; default: filename_db"}},
       1,
       run_migrate},
      {"proxy",
       "[--listen ADDRESS] https://HOST:PORT[,HOST:PORT...]",
       "One address for HTTP clients, hql_remote() and browsers in front of all nodes; GET /proxy/status shows its "
       "state.",
       {{"--listen", nullptr, "ADDRESS", "where clients connect, host:port; default 127.0.0.1:8300"},
        {"--any", nullptr, nullptr, "spread the clients over all nodes instead of preferring the leader"},
        {"--ca", nullptr, "FILE", "authorities for the certificates of the nodes; default: those of this machine"},
        {"--danger-tls-no-verify", nullptr, nullptr, "do not check the certificates of the nodes"},
        {"--cert", nullptr, "FILE", "certificate for clients, which then speak https://"},
        {"--key", nullptr, "FILE", "its private key"}},
       1,
       run_proxy},
      {"generate-config",
       "[--node-id N] [--nodes N] [--port P] [--data-dir D] [--out DIR]",
       "Prints a commented configuration; with --out writes one file per node.",
       {{"--node-id", nullptr, "N", "whose configuration to print, default 1"},
        {"--nodes", nullptr, "N", "how many nodes, default 1"},
        {"--port", nullptr, "P", "first Raft port, default 8100"},
        {"--data-dir", nullptr, "D", "default ./hiqlite-data-<node>"},
        {"--out", nullptr, "DIR", "write node1.toml ... into DIR"}},
       0,
       run_generate_config},
      {"hash-password",
       "",
       "Reads a password from the terminal or from standard input, and prints its hash for api_users_file.",
       {},
       0,
       run_hash_password},
      {"check-config",
       "-c FILE",
       "Checks a configuration and shows every key with its value.",
       {kConfig, kDataDir},
       0,
       run_check_config},
      {"bootstrap",
       "-c FILE --force [--yes]",
       "Goes on without nodes that are lost for good: a majority, or some at the first start.",
       {kConfig,
        kDataDir,
        {"--force", nullptr, nullptr, "required; says what is done and what may be lost, and asks"},
        {"--yes", nullptr, nullptr, "does not ask"}},
       0,
       run_bootstrap},
      {"rebuild",
       "-c FILE DB",
       "Sets a damaged database's files aside, so that the next start makes them again from the log.",
       {kConfig, kDataDir},
       1,
       run_rebuild},
      {"fault-points",
       "",
       "Lists the places where a test can make a node fail (HQL_FAULT=<point>:<kill|eio|enospc|oom|delay_ms=N>[:nth]).",
       {},
       0,
       run_fault_points},
      {"version", "", "Prints the version.", {}, 0, run_version},
  };
  return *all;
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

int report(const base::Error& error) {
  // SQLite's own errors are printed with their code at the end, as sqlite3 does.
  const std::string code = error.sqlite_code != 0 ? " (" + std::to_string(error.sqlite_code) + ")" : "";
  std::fprintf(stderr, "%s%s\n", base::to_string(error).c_str(), code.c_str());
  return exit_code(error.code);
}

int usage_error(const Command& command, const std::string& text) {
  std::fprintf(stderr, "hiqlite %s: %s\nusage: hiqlite %s %s\n", command.name, text.c_str(), command.name,
               command.arguments);
  return kUsage;
}

base::Result<node::Config> load_config(const Parsed& parsed) {
  if (parsed.has("data-dir")) ::setenv("HQL_DATA_DIR", parsed.get("data-dir").c_str(), 1);
  const std::string name = parsed.command->name;
  const bool runs = name == "serve" || name == "join" || name == "check-config";
  std::vector<std::string> warnings;
  auto config = server::find_config(parsed.has("config") ? std::optional(parsed.get("config")) : std::nullopt,
                                    runs ? server::Secrets::kNeeded : server::Secrets::kSpared, &warnings);
  // hql_start() logs them for `serve` and `join`. When it is not reached, a misspelled variable may be the reason.
  if (name == "check-config" || (runs && !config))
    for (const std::string& warning : warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  return config;
}

}  // namespace cli

int main(int count, char** words) { return cli::run(count, words); }
