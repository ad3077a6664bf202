// What the commands of `hiqlite` share: exit codes (`hiqlite
// --help` lists them), options, and requests to a running node.
#pragma once

#include <csignal>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/rpc/queries.h"
#include "exec/request.h"
#include "node/config/config.h"

namespace cli {

enum Exit : int {
  kOk = 0,
  kFailed = 1,
  kUsage = 2,
  kBadConfig = 3,
  kCorruptExit = 4,
  kAddressInUse = 5,
  kOwnedExit = 6,
  kNoQuorumExit = 7,
  kPermissionExit = 8,
  kRemovedExit = 9,
};
int exit_code(base::Code code);

// What shell completion offers for a value.
struct Values {
  enum class Kind : std::uint8_t { kWords, kFiles, kDatabases };
  const char* words = "";  // with spaces between them
  Kind kind = Kind::kWords;
};
// `--name value`, `--name` (a flag) and positional words.
struct Option {
  const char* name;       // "--config"
  const char* shorthand;  // "-c" or nullptr
  const char* value;      // what to call the value in --help, nullptr: a flag
  const char* help;
  Values values = {};
  // Otherwise it is only a line of --help.
  [[nodiscard]] bool is_real() const { return std::string_view(name).starts_with("--") && name[2] != '\0'; }
};
struct Positional {
  int max = 0;
  Values first = {};
};
struct Command {
  const char* name;
  const char* arguments;  // for the usage line
  const char* summary;
  std::vector<Option> options;
  Positional positional;
  int (*run)(const struct Parsed&);
  const char* example;
  const char* details = nullptr;  // lines below the summary
  bool takes_program = false;     // the options end at the first positional word
};
struct Parsed {
  const Command* command = nullptr;
  std::map<std::string, std::string> options;     // by long name without the dashes; flags hold "1"
  std::multimap<std::string, std::string> every;  // the same, with each value of an option that was given again
  std::vector<std::string> words;
  [[nodiscard]] bool has(const std::string& name) const { return options.count(name) != 0; }
  [[nodiscard]] std::string get(const std::string& name, const std::string& fallback = "") const;
  // A whole number between `low` and `high`. Otherwise prints an error and exits with kUsage.
  [[nodiscard]] long number(const std::string& name, long fallback, long low, long high) const;
};

const std::vector<Command>& commands();
// Null: there is none. `word`: the long or the short name.
const Command* find_command(const std::string& name);
const Option* find_option(const Command& command, const std::string& word);
// Prints "hiqlite: HQL_X: text", or SQLite's "text (extended
// code)", to standard error. Returns the exit code for the error.
int report(const base::Error& error);
// Prints "hiqlite: text" to standard error.
void tell_user(const std::string& text);
int usage_error(const Command& command, const std::string& text);
// Reads -c FILE; without it HQL_CONFIG, then ./hiqlite.toml, then the defaults. --data-dir overrides the file.
base::Result<node::Config> load_config(const Parsed& parsed);
// For commands that run the node if nobody else does: a forgotten -c would go unnoticed. Call it after load_config().
void warn_of_embedded_node(const Parsed& parsed, const node::Config& config);
// Sends requests to the owner of the data directory. Each has `timeout_ms`.
inline constexpr long kTimeoutMsMax = 24L * 3600 * 1000;
rpc::AskNode asker(const node::Config& config, long timeout_ms);
// The same, but a request also waits for the next owner, as when a service takes the node over.
rpc::AskNode patient_asker(const std::string& data_dir, long timeout_ms);
// Sets the soft limit, which is for old programs that use select(), to `wanted` or the lower hard limit (serve.cc).
void allow_descriptors(std::uint64_t wanted);
// 64 hexadecimal digits (config_commands.cc).
std::string random_secret();
// One line of standard input; a terminal shows `prompt`, and not what is typed (config_commands.cc).
std::string read_password(const std::string& prompt);
// For sigwait() and pthread_sigmask().
sigset_t signal_set(std::initializer_list<int> signals);
// A file for SQLite, to be read only (shell.cc).
std::string read_only_uri(const std::string& path);
// Runs SQL that is about the node, and returns the JSON of its answer (exec_here.cc).
// Nothing: it is other SQL, and the node runs it. `name`: of the database. `timeout_ms`: of --timeout.
base::Result<std::optional<std::string>> exec_here(const node::Config& config, const std::string& name,
                                                   const exec::Request& request, std::optional<long> timeout_ms);
// False: it only reads, and nothing of the database that it is sent to. `others`: the node's other databases (exec_here.cc).
bool uses_own_database(const exec::Statement& source, const std::set<std::string>& others);

int run_requests(const std::string& data_dir);                 // run_requests.cc
int run_mount_program(const std::vector<std::string>& words);  // mount/mount_process.cc
int run_watchdog(const std::vector<std::string>& words);       // run/watchdog.cc: socket, timer, program
int run_serve(const Parsed& parsed);                           // serve.cc
int run_join(const Parsed& parsed);
int run_token(const Parsed& parsed);     // join/token_command.cc
int run_secret(const Parsed& parsed);    // join/secret_command.cc
int run_settings(const Parsed& parsed);  // join/settings_command.cc
int run_status(const Parsed& parsed);    // client_commands.cc
int run_bootstrap(const Parsed& parsed);
int run_exec(const Parsed& parsed);   // exec.cc
int run_shell(const Parsed& parsed);  // shell.cc
int run_dump(const Parsed& parsed);   // file_commands.cc
int run_verify(const Parsed& parsed);
int run_rebuild(const Parsed& parsed);
int run_backup(const Parsed& parsed);           // backup_commands.cc
int run_restore(const Parsed& parsed);          // restore_command.cc
int run_migrate(const Parsed& parsed);          // migrate.cc
int run_import(const Parsed& parsed);           // transfer/import_command.cc
int run_export(const Parsed& parsed);           // transfer/export_command.cc
int run_run(const Parsed& parsed);              // run/run_command.cc
int run_leave(const Parsed& parsed);            // run/leave_command.cc
int run_proxy(const Parsed& parsed);            // proxy.cc
int run_generate_config(const Parsed& parsed);  // config_commands.cc
int run_check_config(const Parsed& parsed);
int run_hash_password(const Parsed& parsed);
int run_fault_points(const Parsed& parsed);
int complete_word(const std::vector<std::string>& words);  // completion/completion.cc: up to the cursor, at least one
int run_completion(const Parsed& parsed);
int run_version(const Parsed& parsed);  // commands.cc

}  // namespace cli
