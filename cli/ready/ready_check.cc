// See ready_check.h. The answers are public, so they name no address, path or database.
#include "cli/ready/ready_check.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"
#include "client/client.h"
#include "client/rpc/queries.h"
#include "net/address.h"
#include "server/api/admin/backup_health.h"

namespace cli {
namespace {

constexpr char kReadyOption[] = "--ready-addr";
constexpr char kNodeDoesNotAnswer[] = "the node does not answer; it may be paused or overloaded";
// A silent node takes twice that. Kubernetes waits for one second by default.
constexpr std::uint32_t kReadyQuestionMs = 400;
constexpr std::size_t kCheckersMax = 256;  // then the oldest connections give way
constexpr long kProgramPortMax = 65535;

void send_line(http::Answer& answer, int status, const std::string& line) {
  answer.send(status, "text/plain; charset=utf-8", line + "\n");
}

// `table` has a heading, then the listening sockets, then all others: see proc(5). `zeros`: the digits of an address in it.
bool has_listener(const char* table, std::size_t zeros, long port) {
  std::FILE* const file = std::fopen(table, "re");
  if (file == nullptr) return false;  // a kernel without IPv6
  const std::string listens = " " + std::string(zeros, '0') + ":0000 0A ";
  std::array<char, 512> line{};
  std::snprintf(line.data(), line.size(), ":%04lX", static_cast<unsigned long>(port));
  const std::string wanted = line.data() + listens;
  const auto read_line = [&] { return std::fgets(line.data(), static_cast<int>(line.size()), file) != nullptr; };
  const auto line_has = [&](const std::string& part) {
    return std::string_view(line.data()).find(part) != std::string_view::npos;
  };
  bool found = false;
  if (read_line())
    while (!found && read_line() && line_has(listens)) found = line_has(wanted);
  std::fclose(file);
  return found;
}

// On any address. A connection would show in the program's log, and would occupy one of its workers.
bool is_port_open(long port) {
  return has_listener("/proc/self/net/tcp", 8, port) || has_listener("/proc/self/net/tcp6", 32, port);
}

// Empty: the node is ready.
std::string trouble_in(const base::Json& status) {
  const std::string state = status.value("state", "");
  const auto backup = status.find("backup");
  http::BackupHealth backups;
  backups.restoring = backup != status.end() && backup->is_object() && backup->value("restoring", false);
  if (backups.is_ready(state)) return "";
  return "the node is not ready: its state is " + (state == "healthy" ? "restoring" : state);
}

}  // namespace

ReadyCheck::~ReadyCheck() {
  reach(Stage::kStopping);
  if (server_ != nullptr) server_->stop(base::now());
  if (asker_ != nullptr) asker_->stop();
}

std::string ReadyCheck::wrong_usage(const Parsed& parsed) {
  if (!parsed.has("ready-addr")) return parsed.has("program-port") ? "--program-port is for --ready-addr" : "";
  if (parsed.every.count("ready-addr") > 1) return "--ready-addr is given twice";
  if (parsed.every.count("program-port") > 1) return "--program-port is given twice";
  const auto address = net::parse_address(parsed.get("ready-addr"), kReadyOption);
  if (!address) return address.error().message;
  if (address->port == 0) return "--ready-addr has port 0; give the port that the load balancer checks";
  if (address->port == parsed.number("program-port", 0, 1, kProgramPortMax))
    return "--ready-addr and --program-port both have port " + std::to_string(address->port) +
           "; give the check a port of its own";
  return "";
}

base::Status ReadyCheck::start(const Parsed& parsed, const std::string& data_dir) {
  if (!parsed.has("ready-addr")) return {};
  data_dir_ = data_dir;
  program_port_ = parsed.number("program-port", 0, 1, kProgramPortMax);
  is_singleton_ = parsed.has("singleton");
  http::ServerOptions options;
  options.listen = parsed.get("ready-addr");
  options.key = kReadyOption;
  // The server takes other hosts only with a login. No route needs one, and nobody learns this secret.
  options.secret = base::hex16(base::posix_env().random()) + base::hex16(base::posix_env().random());
  options.limits.connections_max = kCheckersMax;
  HQL_ASSIGN(server, http::Server::listen(options));
  server_ = std::move(server);
  asker_ = base::ThreadLane::start("hql-ready");

  http::Routes routes;
  const auto add = [&routes](const char* path, const http::Handler& handler) {
    for (const char* const method : {"GET", "OPTIONS"})  // the second is HAProxy's default
      routes.add({method, path, {http::Access::Check::kNone}, {}, http::BodyLimit::kSmall, handler});
  };
  add("/ready", [this](const http::Request& request, const http::SharedAnswer& reply) {
    on_check({reply, request.has("standby")});
  });
  add("/health",
      [](const http::Request&, const http::SharedAnswer& reply) { send_line(*reply, 200, "the launcher runs"); });
  for (const char* const other : {"/", "/{other...}"})
    add(other, [](const http::Request&, const http::SharedAnswer& reply) {
      send_line(*reply, 404, "this is the check of hiqlite run; ask for /ready or /health");
    });
  server_->start(std::move(routes));
  return {};
}

void ReadyCheck::reach(Stage stage) { stage_ = std::max(stage_.load(), stage); }

// Empty: only the port and the node are left to check.
std::string ReadyCheck::launcher_trouble(const Waiting& check, Process process) const {
  switch (stage_.load()) {
    case Stage::kStarting:
      return "the launcher waits for its node, a quorum or an import";
    case Stage::kInit:
      return "--init has not finished";
    case Stage::kStopping:
      return "the launcher is stopping";
    case Stage::kProgram:
      break;
  }
  if (process == Process::kRuns) return "";
  if (!is_singleton_) return "the program does not run";
  return check.accepts_standby ? "" : "standing by: this launcher does not hold the lock of --singleton";
}

void ReadyCheck::on_check(const Waiting& check) {
  if (const std::string trouble = launcher_trouble(check, process_); !trouble.empty())
    return send_line(*check.answer, 503, trouble);
  {
    const base::MutexLock lock(mutex_);
    if (!node_is_silent_) {
      waiting_.push_back(check);
      if (!std::exchange(asks_, true)) asker_->post([this] { ask_node(); });
      return;
    }
  }
  send_line(*check.answer, 503, kNodeDoesNotAnswer);
}

void ReadyCheck::ask_node() {
  constexpr base::Micros kPatience = kReadyQuestionMs * base::kMillisecond;
  const base::Micros began = base::now();
  const auto status = rpc::brief_status(client::socket_asker(data_dir_, kReadyQuestionMs, kPatience));
  const bool is_silent = !status && base::now() - began >= kPatience / 2;
  std::string trouble = is_silent ? kNodeDoesNotAnswer : "the node does not run";
  if (status) trouble = trouble_in(*status);
  std::vector<Waiting> checks;
  {
    const base::MutexLock lock(mutex_);
    checks.swap(waiting_);
    node_is_silent_ = is_silent;
    asks_ = is_silent && stage_ != Stage::kStopping;
    if (asks_) asker_->post([this] { ask_node(); });
  }
  if (!checks.empty()) answer_all(checks, trouble);
}

// The program may have ended or started during the question.
void ReadyCheck::answer_all(const std::vector<Waiting>& checks, const std::string& node_trouble) const {
  const Process process = process_;
  std::string shared_trouble = node_trouble;
  if (node_trouble.empty() && process == Process::kRuns && program_port_ != 0 && !is_port_open(program_port_))
    shared_trouble = "the program does not listen on port " + std::to_string(program_port_);
  for (const Waiting& check : checks) {
    std::string trouble = launcher_trouble(check, process);
    if (trouble.empty()) trouble = shared_trouble;
    const char* const good = process == Process::kRuns ? "ready" : "standing by";
    send_line(*check.answer, trouble.empty() ? 200 : 503, trouble.empty() ? good : trouble);
  }
}

}  // namespace cli
