// hiqlite serve: the node as a daemon. It is an ordinary SQLite program that loads the extension and calls hql_start().
// So the daemon runs the same code as an application. It may include sqlite3.h because it is the host.
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/os/output.h"
#include "base/os/posix_env.h"
#include "base/text/c_locale.h"
#include "base/text/json.h"
#include "cli/command.h"
#include "cli/command_words.h"
#include "cli/host.h"
#include "cli/join/node_place.h"
#include "cli/serve/claim.h"
#include "cli/serve/client_memory.h"
#include "cli/serve/client_stack.h"
#include "cli/serve/free_memory.h"
#include "cli/serve/restart.h"
#include "cli/serve/systemd_unit.h"
#include "server/mark.h"
#include "server/start/launcher_variables.h"
#include "server/start/protection.h"
#include "server/start/saved_settings.h"
#include "vfs/process/launcher_fence.h"

namespace cli {
namespace {

constexpr char kDefaultAddress[] = "127.0.0.1:8200";  // as `hiqlite generate-config` gives it to the first node
constexpr rlim_t kDescriptorsWanted = 65536;

// Runs a query and returns one value as text. On failure it prints SQLite's message and sets `failed` to the exit code.
std::string query(sqlite3* db, const char* sql, const std::string& parameter, int& failed) {
  const auto text = ask_sql(db, sql, parameter);
  failed = text ? kOk : report(text.error());
  return text ? *text : "";
}

// What systemd wants to know of a service of Type=notify (sd_notify(3)). Nothing, when it has not started this process.
void tell_system(const std::string& text) {
  const char* const path = ::getenv("NOTIFY_SOCKET");
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::size_t length = path != nullptr ? std::strlen(path) : 0;
  if (length == 0 || length >= sizeof address.sun_path) return;
  std::memcpy(address.sun_path, path, length);
  if (address.sun_path[0] == '@') address.sun_path[0] = '\0';
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  static_cast<void>(
      ::sendto(fd, text.data(), text.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address), size));
  ::close(fd);
}

void announce(const base::Json& status, long ready_fd) {
  const auto text = [&](const char* key) { return status.value(key, std::string()); };
  // With port 0 the system chose the port. node.json has the real one.
  std::string raft_addr = text("raft_addr");
  if (const auto file = base::read_file(base::posix_env(), text("data_dir") + "/node.json", 1 << 16)) {
    const auto json = base::read_json_or_discard(base::text_of(*file));
    if (json.is_object()) raft_addr = json.value("raft_addr", raft_addr);
  }
  const std::string line = "hiqlite: ready node=" + std::to_string(status.value("node_id", 0)) + " raft=" + raft_addr +
                           (text("api_addr").empty() ? "" : " http=" + text("api_addr")) +
                           " data_dir=" + text("data_dir") + " pid=" + std::to_string(::getpid()) + "\n";
  base::write_output(STDOUT_FILENO, line);
  tell_system("READY=1\nSTATUS=node " + std::to_string(status.value("node_id", 0)) + " is there");
  if (ready_fd >= 0 && ::write(static_cast<int>(ready_fd), line.data(), line.size()) < 0)
    base::write_output(STDERR_FILENO, "hiqlite: --ready-fd: " + base::errno_text(errno) + "\n");
}

enum class Next : std::uint8_t {
  kExit,
  kRestartAtOnce,
  kRestart
};  // kRestartAtOnce: statements may not end (cli/serve/restart.h)

// `hiqlite token` has given the node an address. A stop leaves open transactions 3 s, so the restart waits for those that look long.
bool should_take_saved_address(sqlite3* db, const node::Config& config) {
  if (!server::has_new_saved_address(config)) return false;
  const auto count = ask_sql(db, "SELECT count(*) FROM hql_activity WHERE state = 'writing' AND age_ms > 200");
  return !count || *count == "0";
}

// A process that uses a node starts another owner for it when the first one has gone (server/new_owner.h). That one ends with its users,
// unless the node has or had peers. The node is asked each time, because members can be added while it runs.
Next wait_for_the_end(sqlite3* db, Claim& claim, const node::Config& config, const Parsed& parsed) {
  const bool while_used = parsed.has("while-used");
  const base::Micros patience = 2 * base::Micros{config.statement_timeout_ms} * base::kMillisecond;
  FreeMemory memory;
  AddressWatch address;
  constexpr int kUnusedMax = 10;  // s
  for (int unused = 0; unused < kUnusedMax;) {
    if (!claim.hold()) return Next::kExit;
    int failed = kOk;
    const auto status = base::read_json_or_discard(query(db, "SELECT hql_status('brief')", "", failed));
    const bool may_end = while_used && status.is_object() && status.value("alone", false);
    unused = may_end && !server::is_marked(config.data_dir, server::kUsers) ? unused + 1 : 0;
    if (restart_is_due(status, patience, base::posix_env().wall_clock())) return Next::kRestartAtOnce;
    // Its next start quarantines its files, and it joins again. Kubernetes would not restart a process that still answers.
    // A node that is alone ends its incarnation only when it has no data (node/cluster/older_cluster.h).
    const bool rejoins = config.in_stateful_set() || (status.is_object() && status.value("alone", false));
    if (rejoins && ::access((config.data_dir + "/end-of-life").c_str(), F_OK) == 0) return Next::kRestartAtOnce;
    if (!parsed.has("address")) address.tick(config);
    if (should_take_saved_address(db, config)) return Next::kRestart;
    memory.tick();
    note_sign_of_life();
  }
  return Next::kExit;
}

// This process becomes a new `hiqlite serve` with the same arguments and the same id. What it held is free then, as after its end.
void begin_anew() {
  std::vector<std::string> words = words_in_proc("self");
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  base::flush_output();
  ::execv("/proc/self/exe", arguments.data());
  base::write_output(STDERR_FILENO, "hiqlite: cannot restart: " + base::errno_text(errno) + "\n");
}

// A server that nobody told an address is there for clients of this machine. Another owner of an embedded node (--while-used) listens where that
// node did: nowhere.
void serve_this_machine(const node::Config& config) {
  if (config.nodes.empty() && config.listen_addr_api.empty()) ::setenv("HQL_LISTEN_ADDR_API", kDefaultAddress, 1);
}

// A replacement server is no part of the application that started it. The shell in between ignores two signals for a background job. And the
// application's supervisor must not take this server's state for that of the application.
void leave_application() {
  std::signal(SIGINT, SIG_DFL);
  std::signal(SIGQUIT, SIG_DFL);
  ::unsetenv("NOTIFY_SOCKET");
}

// A replacement server refuses before it takes a lock, so that it never delays the service.
base::Status prepare_start(const Parsed& parsed, const node::Config& config) {
  if (!parsed.has("while-used")) {
    server::declare_starter(server::Starter::kService);
    ::unsetenv(server::kAttachVariable);
    serve_this_machine(config);
    return {};
  }
  const bool is_of_command = server::own_starter() == server::Starter::kCommand;  // `hiqlite exec --start`
  server::declare_starter(is_of_command ? server::Starter::kCommand : server::Starter::kAutomatic);
  leave_application();
  if (!server::attach_only_dir().empty())
    return base::make_error(base::Code::kOwned,
                            "no replacement server starts under `hiqlite run --attach`; start the node's service");
  return server::is_vacant(config.data_dir) ? server::check_protection(config) : base::ok();
}

}  // namespace

void allow_descriptors(std::uint64_t wanted) {
  rlimit descriptors{};
  if (::getrlimit(RLIMIT_NOFILE, &descriptors) != 0) return;
  descriptors.rlim_cur = std::min<rlim_t>(descriptors.rlim_max, wanted);
  ::setrlimit(RLIMIT_NOFILE, &descriptors);
}

int run_serve(const Parsed& parsed) {
  std::signal(SIGHUP, SIG_IGN);  // a closed terminal, or logrotate; certificates and users are reloaded without it
  ::unsetenv(vfs::kLauncherFenceVariable);  // a server outlives the lock of the program that has started it
  const long ready_fd = parsed.number("ready-fd", -1, 0, 1 << 20);
  if (parsed.has("install-service") || parsed.has("service-user")) return install_service(parsed);
  if (const auto placed = find_node_place(parsed); !placed) return report(placed.error());
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  if (const auto prepared = prepare_start(parsed, *config); !prepared) return report(prepared.error());
  allow_descriptors(kDescriptorsWanted);  // for the databases and their clients

  // Block the signals before any thread starts. Then only sigtimedwait() above receives them.
  const sigset_t signals = signal_set({SIGTERM, SIGINT});
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);

  limit_client_memory();
  const auto host = open_host();
  if (!host) return report(host.error());
  sqlite3* const db = host->get();
  const bool while_used = parsed.has("while-used");
  Claim claim(while_used ? server::Claimant::kReplacement : server::Claimant::kService, config->data_dir, signals);
  // hql_start() must find the same configuration as we did above. Without -c it
  // follows the same rules, and load_config() has put --data-dir into the environment.
  ::setenv(server::kOwnerOnlyVariable, "1", 1);
  const auto runs = claim.acquire([&]() -> base::Status {
    HQL_TRY(ask_sql(db, parsed.has("config") ? "SELECT hql_start(?1)" : "SELECT hql_start()", parsed.get("config")));
    return {};
  });
  if (!runs) return report(runs.error());
  if (!*runs && while_used)
    base::write_output(STDOUT_FILENO, "hiqlite: another process runs the node of " + config->data_dir + "\n");
  if (!*runs) return kOk;
  int failed = kOk;
  const auto status = base::read_json_or_discard(query(db, "SELECT hql_status('brief')", "", failed));
  if (failed != kOk || !status.is_object()) return failed != kOk ? failed : int{kFailed};
  announce(status, ready_fd);

  const Next next = wait_for_the_end(db, claim, *config, parsed);
  const bool anew = next != Next::kExit;
  // After STOPPING=1 systemd waits for the end of the process, and kills it if that does not come.
  tell_system(anew ? "STATUS=restarting" : "STOPPING=1");
  query(db, next == Next::kRestartAtOnce ? "SELECT hql_stop(1000)" : "SELECT hql_stop()", "", failed);
  if (!config->given("listen_addr_api")) ::unsetenv("HQL_LISTEN_ADDR_API");  // of serve_this_machine()
  if (anew) begin_anew();
  base::flush_output();
  if (anew) ::_exit(kFailed);  // the supervisor restarts it
  // A statement does not end; its message is printed. The node has stopped all the same, and the system ends the rest.
  if (failed == exit_code(base::Code::kTimeout)) ::_exit(kOk);
  return failed;
}

// The address reaches hql_start() the way every key can: through the environment.
int run_join(const Parsed& parsed) {
  if (parsed.words.empty())
    return usage_error(*parsed.command, "ADDRESS is missing: the Raft address (host:port) of a member of the cluster");
  ::setenv("HQL_JOIN", parsed.words[0].c_str(), 1);
  return run_serve(parsed);
}

}  // namespace cli
