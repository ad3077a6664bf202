// See first_start.h.
#include "cli/join/first_start.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "cli/join/own_address.h"
#include "cli/join/settings_file.h"
#include "cli/join/waiting.h"
#include "cli/serve/systemd_unit.h"
#include "server/cluster/settings.h"
#include "server/join/hint.h"
#include "server/join/token.h"
#include "server/mark.h"
#include "server/start/data_dir_lock.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

// Each member sends hints twice a second, unless other missing machines delay it.
constexpr base::Micros kHintOnLoopback = 1500 * base::kMillisecond;
constexpr base::Micros kHintOnNetwork = 4 * base::kSecond;
constexpr char kHintHostVariable[] = "HIQLITE_HINT_HOST";  // in place of all interfaces
constexpr base::Micros kHintSlice = 100 * base::kMillisecond;

bool is_supervised() {
  const char* const main_process = std::getenv("SYSTEMD_EXEC_PID");
  return ::getpid() == 1 || std::getenv(kServiceVariable) != nullptr ||
         (main_process != nullptr ? main_process == std::to_string(::getpid())
                                  : std::getenv("INVOCATION_ID") != nullptr && ::getppid() == 1);
}

// An operator types on a remote machine, or the program is told to listen on all interfaces.
bool looks_like_server(const Parsed& parsed) {
  const auto names_all_interfaces = [](const std::string& word) {
    return word.find("0.0.0.0") != std::string::npos || word.find("[::]") != std::string::npos;
  };
  return (std::getenv("SSH_CONNECTION") != nullptr && ::isatty(STDIN_FILENO) != 0) ||
         std::any_of(parsed.words.begin(), parsed.words.end(), names_all_interfaces);
}

// Empty: the machine serves nobody, as a laptop, so it opens no port and does not wait.
std::string host_for_hints(const Parsed& parsed, const node::Config& config) {
  const auto ready = net::parse_address(parsed.get("ready-addr"), "");
  const auto api = net::parse_address(config.listen_addr_api, "");
  const char* const wanted = std::getenv(kHintHostVariable);
  std::string any = wanted == nullptr ? "::" : std::string_view(wanted) == "none" ? "" : wanted;
  if (any.empty() || is_supervised() || looks_like_server(parsed) || (ready && !net::is_loopback(*ready)) ||
      (api && !net::is_loopback(*api) && config.has_login()))
    return any;
  if (ready) return ready->host;
  if (!parsed.has("restore") && config.backup_restore.empty()) return "";
  return api && net::is_loopback(*api) ? api->host : any;
}

// Another node of this machine may have the port. Then this one cannot have a member's address.
base::Result<std::vector<net::Address>> listen_for_hint(const net::Address& address,
                                                        const std::function<bool()>& is_settled) {
  const auto listener = server::HintListener::open(address);
  const base::Micros end = base::now() + (net::is_loopback(address) ? kHintOnLoopback : kHintOnNetwork);
  for (Waiting waiting(::isatty(STDERR_FILENO) != 0 ? 0 : 2 * kHintOnNetwork);
       listener && (*listener)->is_open() && base::now() < end && !is_settled();) {
    if (auto members = (*listener)->wait(base::now() + kHintSlice); !members.empty()) return members;
    HQL_TRY(waiting.pause("a few seconds, in case a cluster lists this machine", 0));
  }
  return std::vector<net::Address>();
}

base::Result<base::Json> settings_to_restore(const std::string& path) {
  HQL_ASSIGN(given, read_settings_file(path));
  HQL_ASSIGN(values, server::changed_settings(base::Json::object(), given));
  if (values.contains("s3_url") || values.contains("backup_dir")) return std::move(values);
  return base::make_error(base::Code::kConfig,
                          "--restore: " + path + " has neither s3_url nor backup_dir; add the place of the backups");
}

}  // namespace

base::Status prepare_first_start(const Parsed& parsed, const node::Config& config) {
  const std::string& data_dir = config.data_dir;
  const auto has_node = [&] { return ::access((data_dir + "/id").c_str(), F_OK) == 0 || !server::is_vacant(data_dir); };
  if (has_node() && !parsed.has("restore")) return {};
  if (has_node() && !config.is_saved("backup_restore")) {
    tell_user("--restore is not used: " + data_dir + " has a node already");
    return {};
  }
  HQL_ASSIGN(restored, parsed.has("restore") ? settings_to_restore(parsed.get("restore"))
                                             : base::Result<base::Json>(base::Json()));
  const std::string host = host_for_hints(parsed, config);
  if (const char* const wanted = std::getenv(kHintHostVariable);
      wanted != nullptr && host == wanted && !is_own_ip(host))
    return base::make_error(base::Code::kConfig, std::string(kHintHostVariable) + " \"" + host +
                                                     "\": expected an IP address of this machine, or none");
  if (!host.empty() || parsed.has("restore")) HQL_TRY(server::make_data_dir(data_dir));
  const auto turn = take_turn(data_dir, has_node);
  if (!turn) return turn.error();
  for (Waiting waiting(0); !has_node();) {
    if (const base::Status free = server::check_not_listed(data_dir); !free) {
      HQL_TRY(waiting.pause("the operator: " + free.error().message));
      continue;
    }
    HQL_ASSIGN(members, host.empty() ? std::vector<net::Address>() : listen_for_hint({host, kFirstRaftPort}, has_node));
    if (members.empty()) break;
    HQL_TRY(server::mark_listed(data_dir, members));
  }
  if (!parsed.has("restore") || !server::is_vacant(data_dir)) return {};
  // The restore of an earlier start may have failed for a key that the file now corrects.
  return server::edit_saved_settings(data_dir, [&](base::Json& saved) {
    if (has_node() && (!saved.contains("backup_restore") || server::settings_in(saved) == restored)) return;
    const base::Json version = saved[server::kSavedVersion];
    server::save_settings(
        saved, restored,
        server::next_settings_version(version.is_number_unsigned() ? version.get<std::uint64_t>() : 0));
    saved["backup_restore"] = "latest";
  });
}

}  // namespace cli
