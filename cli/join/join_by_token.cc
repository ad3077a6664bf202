// See join_by_token.h.
#include "cli/join/join_by_token.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/os/posix_env.h"
#include "cli/join/own_address.h"
#include "cli/node_files.h"
#include "cli/run/descriptor.h"
#include "net/peer/call.h"
#include "node/storage/own_files.h"
#include "server/join/call_service.h"
#include "server/join/token.h"
#include "server/mark.h"
#include "server/start/data_dir_lock.h"
#include "server/start/saved_settings.h"

namespace cli {
namespace {

using base::Code;

constexpr base::Micros kJoinSayAfter = 2 * base::kSecond;
constexpr base::Micros kJoinSayEvery = 30 * base::kSecond;
constexpr std::streamsize kTokenFileMax = 4096;

struct TokenSource {
  std::string name;  // the option or variable
  std::string value;
  bool is_file = false;
};

std::optional<TokenSource> find_token_source(const Parsed& parsed) {
  if (parsed.has("token")) return TokenSource{"--token", parsed.get("token")};
  if (parsed.has("token-file")) return TokenSource{"--token-file", parsed.get("token-file"), true};
  for (const char* const name : {server::kTokenVariable, server::kTokenFileVariable})
    if (const char* const value = std::getenv(name); value != nullptr && *value != '\0')
      return TokenSource{name, value, std::string_view(name).ends_with("_FILE")};
  return std::nullopt;
}

// The file may be a pipe.
base::Result<server::JoinToken> read_token(const TokenSource& source) {
  std::string text = source.value;
  if (source.is_file) {
    std::ifstream file(source.value);
    if (!file)
      return base::make_error(
          Code::kConfig,
          source.name + ": cannot read " + (server::parse_token(text) ? "that file; it looks like a token" : text));
    text.assign(kTokenFileMax, '\0');
    text.resize(static_cast<std::size_t>(file.read(text.data(), kTokenFileMax).gcount()));
    std::erase(text, '\0');  // PowerShell writes UTF-16
    if (text.starts_with("\xFF\xFE") || text.starts_with("\xFE\xFF")) text.erase(0, 2);
  }
  auto token = server::parse_token(text);
  if (!token) return base::make_error(Code::kConfig, source.name + ": " + token.error().message);
  return token;
}

// False: SIGTERM or SIGINT came. The first process of a container would ignore them otherwise.
bool pause_unless_stopped() {
  const sigset_t signals = signal_set({SIGTERM, SIGINT});
  const timespec pause{0, 250'000'000};
  sigset_t before;
  ::pthread_sigmask(SIG_BLOCK, &signals, &before);
  const bool stops = ::sigtimedwait(&signals, nullptr, &pause) > 0;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return !stops;
}

void report_admission(const server::JoinToken& token, const net::Address& own, const base::Json& reply) {
  const std::string id = base::dump_json(reply.at("settings").at("node_id"));
  tell_user("joining the cluster of " + net::to_string(token.address) + " as node " + id + ", at " +
            net::to_string(own) + (reply.value("replaces", false) ? ", in the place of the lost node " + id : ""));
  if (const base::Json keys = reply.value("not_passed_on", base::Json::array()); !keys.empty())
    tell_user("warning: a token does not pass on these keys of that node; set them here too: " + base::dump_json(keys));
}

base::Status ask_for_settings(const server::JoinToken& token, net::Address own, const std::string& data_dir) {
  HQL_ASSIGN(call, net::Call::open(token.address, token.id, {token.secret}));
  if (own.host.empty()) {
    HQL_ASSIGN(host, call.own_host());
    own.host = host;
  }
  HQL_ASSIGN(address, choose_ports(own));
  HQL_ASSIGN(bytes, call.ask(base::view_of(base::dump_json({{"raft_addr", net::to_string(address)}}))));
  HQL_ASSIGN(reply, server::read_call_reply(bytes));
  base::Json settings = reply["settings"];
  if (!settings.is_object() || !settings["node_id"].is_number_unsigned())
    return base::make_error(Code::kProtocol, "its answer has no settings");
  save_own_address(settings, base::NodeId(settings["node_id"].get<std::uint64_t>()), address);
  settings["join"] = base::Json::array({net::to_string(token.address)});
  if (const auto saved = server::write_saved_settings(data_dir, settings); !saved)
    return base::make_error(Code::kConfig, "cannot save its settings: " + saved.error().message);
  report_admission(token, address, reply);
  return {};
}

base::Status await_settings(const server::JoinToken& token, const net::Address& own, const std::string& data_dir) {
  const std::string issuer = "the token's node at " + net::to_string(token.address);
  for (base::Micros say_at = base::now() + kJoinSayAfter;;) {
    base::Status got = ask_for_settings(token, own, data_dir);
    if (got || got.error().code == Code::kAddress) return got;
    const Code code = got.error().code;
    if (code == Code::kAuth)
      return base::make_error(code, issuer +
                                        " does not accept it: it is mistyped, of another cluster, or older than a "
                                        "rotation of secret_raft; run `hiqlite token` on a member for a new one");
    if (code != Code::kIo && code != Code::kTimeout && code != Code::kBusy)
      return base::make_error(code, issuer + ": " + got.error().message);
    if (base::now() >= say_at) {
      tell_user("waiting for " + issuer + ": " + got.error().message);
      say_at = base::now() + kJoinSayEvery;
    }
    if (!pause_unless_stopped()) return base::make_error(Code::kStopped, "stopped while waiting for " + issuer);
  }
}

// A node that has joined needs its token no more, so a deleted file or an expired token is no reason to stay down.
base::Status restart_joined(const Parsed& parsed, const node::Config& config,
                            const std::optional<TokenSource>& source) {
  const auto token = source ? read_token(*source) : base::make_error(Code::kNotFound, "");
  const std::uint64_t cluster = cluster_of(base::posix_env(), config.data_dir);
  if (token && cluster != 0 && cluster != token->cluster)
    tell_user("warning: the token is not used: the node in " + config.data_dir + " belongs to another cluster");
  const bool is_issuer = token && server::read_token_record(config.data_dir, token->id);
  if (is_issuer) tell_user("the node in " + config.data_dir + " has issued this token, so no new node joins here");
  if (!parsed.has("address")) return {};
  // The command of a new machine, in the folder of a member, must not move that member.
  const bool may_move = !is_issuer && server::is_vacant(config.data_dir);
  return move_saved_address(config, parsed.get("address"), may_move ? Move::kAllowed : Move::kRefused);
}

base::Status check_is_new(const node::Config& config, const std::string& source) {
  if (::access((config.data_dir + "/id").c_str(), F_OK) == 0)
    return base::make_error(Code::kConfig, source + ": " + config.data_dir +
                                               " has a node of its own, whose data a join would replace. Move that "
                                               "folder away, or give another --data-dir. Nothing was changed");
  for (const char* const key : {"node_id", "nodes", "join", "node_id_from", "secret_raft", "tls_auto_certificates"})
    if (config.given(key))
      return base::make_error(Code::kConfig, source + ": the token supplies `" + key +
                                                 "`; remove that key from the configuration or the environment");
  return node::check_names_are_free(base::posix_env(), config.data_dir);
}

}  // namespace

base::Status join_by_token(const Parsed& parsed) {
  const std::optional<TokenSource> source = find_token_source(parsed);
  if ((!source && !parsed.has("address")) || parsed.has("while-used")) return {};
  if (parsed.has("attach")) {
    if (!parsed.has("token") && !parsed.has("token-file") && !parsed.has("address")) return {};
    return base::make_error(Code::kArgument, "--attach starts no node; give the token and --address to its service");
  }
  HQL_ASSIGN(own, parsed.has("address") ? parse_own_address(parsed.get("address")) : net::Address());
  HQL_ASSIGN(config, load_config(parsed));
  const bool has_run = ::access((config.data_dir + "/id").c_str(), F_OK) == 0;
  if (!source || server::is_saved(config, "nodes") || (has_run && config.listens()))
    return restart_joined(parsed, config, source);
  HQL_ASSIGN(token, read_token(*source));
  HQL_TRY(check_is_new(config, source->name));
  HQL_TRY(server::make_data_dir(config.data_dir));
  // Several launchers of a new machine may start at once, and only one may ask. The lock is that of cli/serve/replacement.h.
  const Descriptor directory(::open(config.data_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const std::string saved = server::saved_settings_path(config.data_dir);
  while (::flock(directory.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK && ::access(saved.c_str(), F_OK) != 0)
    if (!pause_unless_stopped()) return base::make_error(Code::kStopped, "stopped while another process was joining");
  return ::access(saved.c_str(), F_OK) == 0 ? base::ok() : await_settings(token, own, config.data_dir);
}

}  // namespace cli
