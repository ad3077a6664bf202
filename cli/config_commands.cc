// generate-config, check-config, hash-password, fault-points.
#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <sstream>
#include <vector>

#include "base/check.h"
#include "base/fault.h"
#include "base/os/named_file.h"
#include "base/os/posix_env.h"
#include "base/text/hex.h"
#include "base/text/json.h"
#include "cli/command.h"
#include "cli/host.h"
#include "cli/join/own_address.h"
#include "net/crypto.h"
#include "node/config/config_doubts.h"
#include "node/config/config_variables.h"
#include "server/http/auth/passwords.h"
#include "server/start/home_path.h"
#include "server/start/rehearsal.h"

namespace cli {
namespace {

base::Status write_config(const std::string& path, const std::string& text) {
  return base::replace_file(path, [&text](const std::string& temporary) -> base::Status {
    HQL_ASSIGN(file, base::posix_env().open(temporary, base::OpenMode::kCreate));
    HQL_TRY(file->write(0, base::view_of(text)));
    return file->sync();
  });
}

// A shell leaves the "~" of --out=~/cluster alone.
std::string path_of(const Parsed& parsed, const std::string& option) {
  std::vector<std::string> warnings;
  std::string path = server::place_at_home("--" + option, parsed.get(option), parsed.get(option), warnings);
  for (const std::string& warning : warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  return path;
}

base::Json keys_as_json(const node::Config& config) {
  base::Json keys = base::Json::array();
  for (const node::ConfigRow& row : node::describe(config)) {
    keys.push_back({{"key", row.key},
                    {"type", row.type},
                    {"default", row.default_value},
                    {"variable", node::variable_name(row.key)},
                    {"value", row.value},
                    {"origin", row.origin},
                    {"description", row.description}});
  }
  return keys;
}

// Without --hosts: this machine, --nodes times.
base::Result<std::vector<std::string>> hosts_of(const Parsed& parsed) {
  constexpr long kNodesMax = 99;
  const auto count = static_cast<std::size_t>(parsed.number("nodes", 1, 1, kNodesMax));
  if (!parsed.has("hosts")) return std::vector<std::string>(count, "127.0.0.1");
  std::vector<std::string> hosts;
  std::istringstream list(parsed.get("hosts") + ",");
  for (std::string item; std::getline(list, item, ',');) {
    std::erase(item, ' ');
    const auto address = parse_own_address(item);
    if (!address || address->port != 0)
      return base::make_error(base::Code::kArgument,
                              "--hosts: \"" + item + "\" is no host name or IP address; --port sets the port");
    const std::string text = net::to_string(*address);
    hosts.push_back(text.substr(0, text.rfind(':')));
  }
  if (hosts.size() > kNodesMax || (parsed.has("nodes") && hosts.size() != count))
    return base::make_error(base::Code::kArgument, "--hosts has " + std::to_string(hosts.size()) +
                                                       " hosts; give one for each node, and at most 99");
  return hosts;
}

}  // namespace

std::string random_secret() {
  net::Digest bytes{};
  CHECK(net::fill_random(bytes));
  return base::hex(bytes);
}

int run_generate_config(const Parsed& parsed) {
  const auto hosts = hosts_of(parsed);
  if (!hosts) return usage_error(*parsed.command, hosts.error().message);
  const int nodes = static_cast<int>(hosts->size());
  const int id = static_cast<int>(parsed.number("node-id", 1, 1, nodes));
  const int port = static_cast<int>(parsed.number("port", 8100, 1, 65335));
  // --data-dir is relative to the current directory. `data_dir` in a file is relative to the folder of the file.
  std::error_code none;  // for the empty name: as if the option was not given
  const std::string given = std::filesystem::absolute(path_of(parsed, "data-dir"), none).string();
  const std::string secret = random_secret();
  const std::string secret_api = parsed.has("hosts") ? random_secret() : "";
  if (parsed.get("out", "-") == "-") {
    std::fputs(node::generate_config(id, *hosts, !given.empty() ? given : "./hiqlite-data-" + std::to_string(id), port,
                                     secret, secret_api)
                   .c_str(),
               stdout);
    return kOk;
  }
  base::Env& env = base::posix_env();
  const std::string dir = path_of(parsed, "out");
  if (const auto made = env.make_dir(dir); !made) return report(made.error());
  const auto name_of = [](int node) { return "node" + std::to_string(node) + ".toml"; };
  for (int node = 1; node <= nodes; ++node) {
    const std::string path = dir + "/" + name_of(node);
    const auto exists = env.exists(path);
    if (!exists) return report(exists.error());
    if (*exists)
      return report(base::make_error(
          base::Code::kExists,
          path + " exists, and the secret of its cluster with it; give another --out, or remove it first"));
  }
  for (int node = 1; node <= nodes; ++node) {
    const std::string own = !given.empty() ? given + "/node" + std::to_string(node) : "./data" + std::to_string(node);
    const std::string text = node::generate_config(node, *hosts, own, port, secret, secret_api);
    if (const auto written = write_config(dir + "/" + name_of(node), text); !written) return report(written.error());
    std::printf("%s/%s\n", dir.c_str(), name_of(node).c_str());
  }
  return kOk;
}

int run_check_config(const Parsed& parsed) {
  const auto config = load_config(parsed);
  if (!config) return report(config.error());
  use_sqlite();
  const server::Findings found = server::rehearse_start(*config);
  for (const std::string& warning : found.warnings) std::fprintf(stderr, "warning: %s\n", warning.c_str());
  int failed = kOk;
  for (const base::Error& error : found.errors) failed = report(error);
  if (failed != kOk) return failed;
  if (parsed.has("json")) {
    std::puts(base::dump_json_indented(keys_as_json(*config), 2).c_str());
    return kOk;
  }
  for (const auto& row : node::describe(*config))
    std::printf("%-30s %-12s %s\n", row.key.c_str(), row.origin.c_str(), row.value.c_str());
  return kOk;
}

std::string read_password(const std::string& prompt) {
  termios before{};
  const bool terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (terminal) {
    std::fprintf(stderr, "%s: ", prompt.c_str());
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  }
  std::string line;
  for (int letter = std::getchar(); letter != EOF && letter != '\n'; letter = std::getchar())
    line += static_cast<char>(letter);
  if (terminal) {
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    std::fputs("\n", stderr);
  }
  return line;
}

int run_hash_password(const Parsed& parsed) {
  const std::string password = read_password("Password");
  if (password.empty()) return usage_error(*parsed.command, "the password is empty; nothing was made");
  if (const std::string doubt = node::doubt_of_encoding(password); !doubt.empty())
    tell_user("warning: the password " + doubt);
  const auto hash = http::hash_password(password);
  if (!hash) return report(hash.error());
  std::printf("%s\n", hash->c_str());
  return kOk;
}

int run_fault_points(const Parsed&) {
  for (const auto& point : base::fault_points()) std::printf("%s\n", std::string(point.name).c_str());
  return kOk;
}

}  // namespace cli
